# SPDX-License-Identifier: MIT
"""Builds the Python extension module, jobqueue._core. pyproject.toml describes the package.

By default the C library in ./libjobqueue is compiled into the module. A driver whose client library
is missing is left out. doc/installation.md lists the environment variables that change this.
"""
import os
import re
import shlex
import shutil
import subprocess
import sys
import sysconfig
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NoReturn

from setuptools import Extension, setup
from setuptools.command.build_ext import build_ext

# setuptools runs this file in its own directory, and requires relative paths.
LIBRARY = Path("libjobqueue")
MODULE = Path("python-ext/src/_core")
# driver -> (pkg-config modules of its client libraries, Debian packages that provide them)
DRIVERS = {
    "sqlite": ("sqlite3 >= 3.35", "libsqlite3-dev"),
    "redis": (
        "hiredis >= 0.14 openssl >= 1.1.1 zlib >= 1.2",
        "libhiredis-dev libssl-dev zlib1g-dev",
    ),
    "pgsql": ("libpq >= 14", "libpq-dev"),
    "mysql": ("libmariadb >= 3.1", "libmariadb-dev"),
}


def fail(message: str) -> NoReturn:
    raise SystemExit(f"jobqueue: {message}")


def pkg_config(*arguments: str) -> list[str]:
    return subprocess.run(
        ["pkg-config", *arguments], check=True, capture_output=True, text=True
    ).stdout.split()


def exists(modules: str) -> bool:
    return subprocess.run(["pkg-config", "--exists", modules], check=False).returncode == 0


def version() -> str:
    header = Path(os.environ.get("JOBQUEUE_INCDIR", LIBRARY / "include"), "jobqueue/version.h")
    found = header.is_file() and re.search(r'JOBQ_VERSION "([^"]+)"', header.read_text())
    if not found:
        fail(f"cannot read the version from {header}")
    return found[1]


def missing(requirements: str) -> str:
    """Describes the modules that pkg-config cannot find, and any older version that it found."""
    absent = []
    for module in re.findall(r"\S+(?: *>= *\S+)?", requirements):
        if not exists(module):
            found = subprocess.run(
                ["pkg-config", "--modversion", module.split()[0]],
                check=False,
                capture_output=True,
                text=True,
            ).stdout.strip()
            absent.append(module + (f" (found {found})" if found else ""))
    return " and ".join(absent)


def check_tools(compiler: list[str]) -> None:
    """Reports missing build tools early, and more clearly than distutils would."""
    if not shutil.which(compiler[0]):
        fail(
            f"the C compiler {compiler[0]} was not found (Debian: apt-get install build-essential)"
        )
    try:
        with tempfile.NamedTemporaryFile() as program:
            subprocess.run(
                [*compiler, "-x", "c", "-", "-o", program.name],
                input="#include <stdint.h>\nint main(void) { return 0; }",
                text=True,
                check=True,
            )
    except subprocess.CalledProcessError:
        fail(f"{compiler[0]} cannot build a program (Debian: apt-get install build-essential)")
    include = sysconfig.get_path("include")
    if not Path(include, "Python.h").is_file():
        fail(f"Python.h is not in {include} (Debian: apt-get install python3-dev)")
    if not os.environ.get("JOBQUEUE_LIBDIR") and not shutil.which("pkg-config"):
        fail(
            "pkg-config is missing, so no library can be found "
            "(Debian: apt-get install pkg-config)"
        )


def hardening_flags(stage: str, compiler: list[str]) -> list[str]:
    command = ["sh", str(LIBRARY / "hardening-flags.sh"), stage, *compiler]
    return subprocess.check_output(command, text=True).split()


def ask_homebrew(setting: str) -> str:
    return subprocess.check_output(["sh", LIBRARY / "homebrew.sh", setting], text=True).strip()


def build_dashboard() -> None:
    """Builds the dashboard's pages in a clone. The source distribution already contains them.

    A failure does not stop the installation, because only `jobqueue serve` needs the pages. It then
    serves a page that says how to get them.
    """
    script = Path("tools/compile/dashboard")
    # Without network access, npm's retries would delay the installation by minutes.
    env = {"npm_config_fetch_retries": "0", "npm_config_fetch_timeout": "30000", **os.environ}
    if script.is_file() and subprocess.run([script], env=env, check=False).returncode != 0:
        print("jobqueue: omitting the dashboard's pages, which require Node.js and npm")


class BuildExtension(build_ext):
    """Bundles or links the C library, and compiles the files in parallel."""

    def build_extension(self, ext: Extension) -> None:
        check_tools(shlex.split(os.environ.get("CC", "")) or self.compiler.compiler_so)
        ext.extra_compile_args += hardening_flags("compile", self.compiler.compiler_so)
        ext.extra_link_args += hardening_flags("link", self.compiler.linker_so)
        if os.environ.get("JOBQUEUE_LIBDIR"):
            ext.include_dirs.append(os.environ["JOBQUEUE_INCDIR"])
            ext.library_dirs.append(os.environ["JOBQUEUE_LIBDIR"])
            ext.libraries.append("jobqueue")
        elif os.environ.get("JOBQUEUE_SYSTEM"):
            if not exists("libjobqueue"):
                fail(
                    "JOBQUEUE_SYSTEM is set, but pkg-config cannot find libjobqueue "
                    "(Debian: apt-get install libjobqueue-dev)"
                )
            ext.extra_compile_args += pkg_config("--cflags", "libjobqueue")
            ext.extra_link_args += pkg_config("--libs", "libjobqueue")
        else:
            self.bundle(ext)
        compile_one = self.compiler.compile

        def compile_all(sources, *args, **kwargs):
            with ThreadPoolExecutor(os.cpu_count() or 1) as pool:
                parts = pool.map(lambda source: compile_one([source], *args, **kwargs), sources)
                return [name for part in parts for name in part]

        self.compiler.compile = compile_all
        super().build_extension(ext)

    def bundle(self, ext: Extension) -> None:
        os.environ["PKG_CONFIG_PATH"] = ask_homebrew("pkg-config-path")
        ext.extra_compile_args += ask_homebrew("cflags").split()
        msgpack = "msgpack-c" if exists("msgpack-c") else "msgpack >= 3"
        absent = {"libmsgpack-dev": missing(msgpack), "libssl-dev": missing("libcrypto >= 1.1.1")}
        if not any(exists(requirements) for requirements, _ in DRIVERS.values()):
            absent["libsqlite3-dev"] = missing(DRIVERS["sqlite"][0])  # a build needs a store
        absent = {package: modules for package, modules in absent.items() if modules}
        if absent:
            fail(
                f"the build requires {' and '.join(absent.values())} "
                f"(Debian: apt-get install {' '.join(absent)})"
            )
        modules = f"{msgpack.split()[0]} libcrypto"
        if os.environ.get("JOBQUEUE_BUNDLED_CLIENTS"):  # set by tools/package/wheel
            ext.define_macros.append(("JOBQ_BUNDLED_CLIENTS", None))
            modules += " libevent"  # other builds load it at run time
        required = os.environ.get("JOBQUEUE_WITH", "").split()
        excluded = os.environ.get("JOBQUEUE_WITHOUT", "").split()
        unknown = [name for name in [*required, *excluded] if name not in DRIVERS]
        if unknown:
            fail(
                f"JOBQUEUE_WITH, JOBQUEUE_WITHOUT: unknown driver {unknown[0]} "
                f"(allowed: {', '.join(DRIVERS)})"
            )
        omitted = []
        ext.define_macros += [("_GNU_SOURCE", None), ("JOBQ_IN_PYTHON_MODULE", None)]
        for driver, (requirements, packages) in DRIVERS.items():
            enabled = driver not in excluded and exists(requirements)
            if driver in required and not enabled:
                fail(
                    f"the {driver} driver requires {requirements} "
                    f"(Debian: apt-get install {packages})"
                )
            if enabled:
                modules += " " + re.sub(r" *>= *[0-9.]+", "", requirements)
            else:
                omitted.append(driver)
                print(
                    f"jobqueue: omitting the {driver} driver, which requires {requirements} "
                    f"(Debian: apt-get install {packages})"
                )
            ext.define_macros.append((f"JOBQ_WITH_{driver.upper()}", str(int(enabled))))
        embedded = Path(self.build_temp, "embedded")
        subprocess.run(["sh", LIBRARY / "embed-sql.sh", embedded], check=True)
        subprocess.run(["sh", LIBRARY / "embed-lua.sh", embedded], check=True)
        build_dashboard()
        subprocess.run(["sh", LIBRARY / "embed-assets.sh", embedded], check=True)
        self.force = True  # an earlier build may have had other drivers or headers
        ext.include_dirs += [str(LIBRARY), str(LIBRARY / "include"), str(embedded)]
        ext.extra_compile_args += pkg_config("--cflags", *modules.split())
        ext.extra_link_args += [*pkg_config("--libs", *modules.split()), "-lm"]
        ext.sources += sorted(
            str(path)
            for path in LIBRARY.rglob("*.c")
            if not any(f"driver/{driver}/" in str(path) for driver in omitted)
        )


setup(
    version=version(),
    # pyproject.toml has no form of this field that both setuptools 66 and 77 or later support.
    license="MIT",
    ext_modules=[
        Extension(
            "jobqueue._core",
            sources=sorted(str(path) for path in MODULE.rglob("*.c")),
            depends=sorted(str(path) for path in MODULE.rglob("*.h")),
            include_dirs=[str(MODULE)],
            define_macros=[("Py_LIMITED_API", "0x030b0000")],
            extra_compile_args=[
                "-std=gnu11",
                "-fvisibility=hidden",
                "-Wall",
                "-Wextra",
                "-Werror=implicit-function-declaration",
                "-Wno-missing-field-initializers",
                "-Wno-cast-function-type",
            ],
            # Apple's linker rejects the option, and binds symbols in that way by default.
            extra_link_args=[] if sys.platform == "darwin" else ["-Wl,-Bsymbolic"],
            py_limited_api=True,
        )
    ],
    cmdclass={"build_ext": BuildExtension},
    options={"build": {"build_base": "build/pip"}, "bdist_wheel": {"py_limited_api": "cp311"}},
)
