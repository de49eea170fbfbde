# programs.sh puts this file at the top of a release's sources. It builds the release's examples, with their own tests, and
# the project of its template, against an installed Hanse.
cmake_minimum_required(VERSION 3.25)
project(released_programs LANGUAGES CXX)
find_package(hanse ${RELEASE} REQUIRED)
find_package(CLI11 REQUIRED)
add_compile_options($<$<CXX_COMPILER_ID:GNU>:-Og>) # GCC is quicker with it than with -O0
enable_testing()

# The examples' own CMakeLists.txt expects these.
set(HANSE_BUILD_TESTS ON)
add_custom_target(unit_tests)
add_library(hanse_build_options INTERFACE)
function(hanse_compile_quickly)
endfunction()

add_subdirectory(apps/examples)
add_subdirectory(greeter)

# Every program with actors includes node.hpp, so it is compiled only once for all of them.
get_directory_property(examples DIRECTORY apps/examples BUILDSYSTEM_TARGETS)
target_precompile_headers(first_engine PRIVATE <hanse/actors/node.hpp>)
foreach(program IN LISTS examples ITEMS greeter_test)
  get_target_property(libraries ${program} LINK_LIBRARIES)
  if(libraries MATCHES "hanse::(actors|test)" AND NOT program STREQUAL first_engine)
    target_precompile_headers(${program} REUSE_FROM first_engine)
  endif()
endforeach()
