// Builds dist/. With --watch, it rebuilds whenever a source file changes.
import { readFileSync } from "node:fs";
import * as esbuild from "esbuild";

/**
 * Returns a comment with the licenses of the bundled packages, which must accompany their code.
 * tools/package/components.py reads it from the release files.
 */
function licenses() {
    const { packages } = JSON.parse(readFileSync("package-lock.json", "utf8"));
    const texts = Object.entries(packages)
        .filter(([path, { dev }]) => path !== "" && !dev)
        .map(([path, { version, license }]) => {
            const name = path.split("node_modules/").at(-1);
            return `Package: ${name} ${version} (${license})\n\n${readFileSync(`${path}/LICENSE`)}`;
        });
    return `/*! This file includes the following packages.\n\n${texts.join("\n\n")}*/`;
}

const options = {
    entryPoints: [
        { in: "src/main.tsx", out: "app" },
        { in: "src/styles/index.css", out: "app" },
        "public/index.html",
        "public/favicon.svg",
    ],
    entryNames: "[name]",
    outdir: "dist",
    loader: { ".html": "copy", ".svg": "copy" },
    bundle: true,
    minify: true,
    target: ["chrome123", "firefox120", "safari17.5"],
    legalComments: "none",
    footer: { js: licenses() },
    logLevel: "warning",
};

if (process.argv.includes("--watch")) {
    await (await esbuild.context(options)).watch();
} else {
    await esbuild.build(options);
}
