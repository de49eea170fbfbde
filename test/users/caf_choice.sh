#!/usr/bin/env bash
# scripts/install and scripts/test build with the CAF that --caf names, say which CAF they use, and never fall back to another.
# Nothing is compiled: a tiny project stands in for Hanse, and two CMake files for each CAF. Usage: caf_choice.sh SOURCE_DIR
set -euo pipefail
command -v ninja >/dev/null || { echo "skipped: there is no ninja"; exit 77; }
work=$(realpath "$(mktemp -d)")
trap 'rm -rf "$work"' EXIT
mkdir -p "$work"/hanse/{scripts,cmake,test}
cp "$1"/scripts/{install,test,configure,caf.bash} "$work/hanse/scripts"
cp "$1/cmake/fit_jobs.sh" "$work/hanse/cmake"
cd "$work"
unset CMAKE_PREFIX_PATH CAF_ROOT CAF_DIR
export CXX=c++ # or scripts/configure would look for Clang

printf '#!/bin/sh\n' >hanse/scripts/bootstrap
chmod +x hanse/scripts/bootstrap
echo version >hanse/test/quick.txt
cat >hanse/CMakePresets.json <<'END'
{"version": 3, "configurePresets": [{"name": "dev", "generator": "Ninja", "binaryDir": "build/${presetName}"},
                                    {"name": "release", "inherits": "dev"}]}
END
cat >hanse/CMakeLists.txt <<'END'
cmake_minimum_required(VERSION 4.4)
project(hanse NONE)
list(APPEND CMAKE_PREFIX_PATH ${PROJECT_SOURCE_DIR}/.deps/caf)
find_package(CAF REQUIRED NO_CMAKE_SYSTEM_PATH NO_SYSTEM_ENVIRONMENT_PATH)
add_custom_target(hanse_program)
add_custom_target(hanse_manual)
file(WRITE ${PROJECT_BINARY_DIR}/built_with "${CAF_VERSION}")
install(FILES ${PROJECT_BINARY_DIR}/built_with DESTINATION .)
enable_testing()
add_test(NAME version COMMAND ${CMAKE_COMMAND} -E echo "tested with ${CAF_VERSION}")
END

make_caf() { # make_caf PREFIX VERSION [LINE OF ITS VERSION FILE]
  mkdir -p "$1/lib/cmake/CAF"
  touch "$1/lib/cmake/CAF/CAFConfig.cmake"
  printf '%s\n' "set(PACKAGE_VERSION \"$2\")" "${3:-}" >"$1/lib/cmake/CAF/CAFConfigVersion.cmake"
}
make_caf hanse/.deps/caf 0.18.7
make_caf "caf one" 1.0.2
make_caf newer 1.1.0
make_caf unfit 1.1.0 'set(PACKAGE_VERSION_UNSUITABLE TRUE)'

fail() { echo "$1; it said: $(cat said)" >&2; exit 1; }
uses() { # uses VERSION PLACE OPTION…
  rm -rf installed
  hanse/scripts/install "${@:3}" installed >said 2>&1 || fail "install ${*:3} fails"
  [ "$(cat installed/built_with)" = "$1" ] || fail "install ${*:3} takes CAF $(cat installed/built_with)"
  grep -qF "using CAF $1 in $work/$2;" said || fail "install ${*:3} does not name its CAF"
  { hanse/scripts/test "${@:3}" -V; } >said 2>&1 || fail "test ${*:3} fails"
  grep -q ": tested with $1" said || fail "test ${*:3} takes another CAF"
  grep -qF "using CAF $1 in $work/$2;" said || fail "test ${*:3} does not name its CAF"
}
refuses() { # refuses TEXT SCRIPT ARGUMENT…
  if "hanse/scripts/$2" "${@:3}" >said 2>&1; then fail "${*:2} goes on"; fi
  grep -qF -e "$1" said || fail "${*:2} does not say: $1"
}

export HOME=$work/home # where an installation without a folder would go
uses 0.18.7 hanse/.deps/caf
uses 1.0.2 "caf one" --caf "caf one"
uses 1.1.0 newer --caf "$work/newer/"
uses 0.18.7 hanse/.deps/caf
for script in install test; do
  refuses "no CAF is installed in nowhere" $script --caf nowhere
  refuses "no CAF is installed in installed" $script --caf installed
  refuses "cannot use the CAF in $work/unfit" $script --caf unfit
  refuses "needs the folder where CAF is installed" $script --caf
  refuses "there is no option --cafe" $script --cafe newer
done
refuses "name one folder" install newer installed
[ ! -e home/.local ] || fail "a refused command has installed something"
echo "caf_choice: both scripts take the CAF that is named, and say so"
