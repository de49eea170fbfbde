# Hanse: one static library per layer, the program, tests and benchmarks. Start at README.md.
cmake_minimum_required(VERSION 4.4)
project(hanse VERSION 0.11.0 LANGUAGES CXX)

# Part of another project (add_subdirectory, FetchContent) are the libraries only, unless it asks for more.
option(HANSE_BUILD_PROGRAM "Build the program hanse and the examples" ${PROJECT_IS_TOP_LEVEL})
option(HANSE_BUILD_TESTS "Build the tests" ${PROJECT_IS_TOP_LEVEL})
option(HANSE_BUILD_BENCH "Build the benchmarks" ${PROJECT_IS_TOP_LEVEL})
set(HANSE_SANITIZE "" CACHE STRING "Sanitizers to build with: '', 'address,undefined' or 'thread'")
set(HANSE_VECTORS_DIR "${PROJECT_SOURCE_DIR}/../shared/vectors" CACHE PATH "Where external test vectors are, if anywhere")

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF) # no source has any, and scanning would end the unity builds
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(HANSE_SANITIZE STREQUAL thread)
  list(APPEND CMAKE_PREFIX_PATH ${PROJECT_SOURCE_DIR}/.deps/caf-tsan)
endif()
list(APPEND CMAKE_PREFIX_PATH ${PROJECT_SOURCE_DIR}/.deps/caf) # where scripts/bootstrap puts CAF; a given prefix comes first

include(cmake/dependencies.cmake)
include(cmake/layers.cmake)
include(cmake/build_speed.cmake)
include(cmake/plugin.cmake)

enable_testing()
foreach(layer IN LISTS HANSE_LAYERS)
  add_subdirectory(${layer})
endforeach()
if(HANSE_BUILD_PROGRAM)
  include(cmake/install.cmake)
endif()
if(HANSE_BUILD_TESTS)
  add_subdirectory(test)
endif()
if(HANSE_BUILD_BENCH)
  add_subdirectory(bench)
endif()
