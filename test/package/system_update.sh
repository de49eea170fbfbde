#!/usr/bin/env bash
# A build goes on after an update of the system has replaced a precompiled header by one with an earlier date. That holds for
# Hanse's own build, and for a plug-in's. Usage: system_update.sh SOURCE_DIR
set -euo pipefail
source=$1
command -v clang++-22 >/dev/null || { echo "SKIPPED: only Clang refuses such a header, and it is not installed"; exit 77; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir system
cat >CMakeLists.txt <<CMAKE
cmake_minimum_required(VERSION 4.4)
project(updated LANGUAGES CXX)
set(CMAKE_CXX_STANDARD 23)
set(HANSE_QUICK_BUILD ON)
include("$source/cmake/build_speed.cmake")
include("$source/cmake/plugin.cmake")
include_directories(SYSTEM system)
add_library(hanse_build_options INTERFACE)
add_library(hanse::actors INTERFACE IMPORTED)
add_library(CAF::core INTERFACE IMPORTED)

set(HANSE_HEADERS_standard edition.h)
add_executable(own main.cpp)
hanse_compile_quickly(own)

hanse_add_plugin(plugin SOURCES main.cpp)
target_precompile_headers(plugin PRIVATE <edition.h>)
CMAKE
printf '#include <edition.h>\nint main() { return EDITION; }\n' >main.cpp

# The header has real C++ in it, because Clang's check of a header with only macros passes in any language.
install_edition() {
  printf '#include <iostream>\n#include <memory>\n#ifndef EDITION\n#define EDITION %s\n#endif\n' "$1" >system/edition.h
  touch -d "$((30 - $1)) days ago" system/edition.h
}

generators=(Ninja)
! command -v make >/dev/null || generators+=("Unix Makefiles")
for generator in "${generators[@]}"; do
  rm -rf build
  install_edition 1
  cmake -B build -G "$generator" -DCMAKE_CXX_COMPILER=clang++-22 >/dev/null
  cmake --build build
  said=$(cmake --build build)
  [[ $said != *Building* ]] || { echo "$generator compiles again without a change: $said"; exit 1; }
  install_edition 2
  touch main.cpp
  cmake --build build
  status=0
  build/own || status=$?
  [ $status = 2 ] || { echo "with $generator, the program has the edition $status of the header"; exit 1; }
done
echo "builds go on after an update"
