// The light or dark theme. It follows the operating system until the user chooses one.
import { computed, effect, signal } from "@preact/signals";

export type Theme = "light" | "dark";

const STORAGE_KEY = "jobqueue.theme";
const darkQuery = matchMedia("(prefers-color-scheme: dark)");
const systemIsDark = signal(darkQuery.matches);
const choice = signal(localStorage.getItem(STORAGE_KEY));

export const theme = computed<Theme>(() => {
    const isDark = choice.value ? choice.value === "dark" : systemIsDark.value;
    return isDark ? "dark" : "light";
});

export function chooseTheme(value: Theme) {
    localStorage.setItem(STORAGE_KEY, value);
    choice.value = value;
}

darkQuery.addEventListener("change", () => (systemIsDark.value = darkQuery.matches));
effect(() => {
    document.documentElement.dataset.theme = theme.value;
});
