# SPDX-License-Identifier: MIT
# Plots samples.csv into soak.png, with one column per store. report.py sets `minutes` and `stores`.
set terminal pngcairo size 1200,860 font "sans,9"
set output "soak.png"
set datafile separator ","
set offsets 0, 0, graph 0.1, 0
set xrange [0:minutes]
set grid ytics linecolor rgb "#dddddd"
set border 3
set tics nomirror
set style data lines

series(role, metric) = sprintf("< grep ',%s,%s,%s,' samples.csv", store, role, metric)
roles = "'php master' 'php dispatcher' 'php child' 'python master' 'python dispatcher' 'python child' producer dashboard"
colors = "#9ecae1 #3182bd #08306b #fdae6b #e6550d #7f2704 #31a354 #9e4bb5"
do for [i = 1:words(colors)] { set linetype i linecolor rgb word(colors, i) linewidth 1.5 }
labels = "'Memory (MiB)' 'Descriptors' 'Store size (MiB)' 'Records' 'Latency (ms)'"
MiB = 1048576.0

set multiplot layout 5,words(stores) margins 0.075,0.86,0.06,0.96 spacing 0.04,0.035
do for [row = 1:5] {
    do for [column = 1:words(stores)] {
        store = word(stores, column)
        set title (row == 1 ? store : "") font "sans,11" offset 0,-0.7
        set ylabel (column == 1 ? word(labels, row) : "")
        set xlabel (row == 5 ? "Minutes" : "")
        if (row < 5) { set yrange [0:*] }
        unset key
        if (column == words(stores)) { set key at graph 1.03,1 left top reverse Left samplen 2 }
        if (row <= 2) {
            plot for [i = 1:words(roles)] series(word(roles, i), row == 1 ? "memory" : "descriptors") \
                using ($1 / 60):($5 / (row == 1 ? MiB : 1)) linetype i title word(roles, i)
        }
        if (row == 3 || row == 4) {
            metric = row == 3 ? "bytes" : "records"
            unit = row == 3 ? MiB : 1
            plot series("jobs", metric) using ($1 / 60):($5 / unit) linetype 2 title "jobs, flows, steps", \
                series("history", metric) using ($1 / 60):($5 / unit) linetype 4 title "history"
        }
        if (row == 5) {
            set yrange [0.5:20000]
            set logscale y
            plot series("maximum", "latency") using ($1 / 60):($5 * 1000) linetype 4 title "maximum", \
                series("median", "latency") using ($1 / 60):($5 * 1000) linetype 2 title "median"
        }
    }
}
unset multiplot
