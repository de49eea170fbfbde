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

# The test of an earlier release builds and runs the examples in COVERED. The plug-ins only wrap the engines of other examples.
get_directory_property(examples DIRECTORY apps/examples BUILDSYSTEM_TARGETS)
foreach(example IN LISTS examples)
  if(example IN_LIST COVERED OR example MATCHES "_plugin$")
    set_target_properties(${example} PROPERTIES EXCLUDE_FROM_ALL ON)
    string(REGEX REPLACE "^(local|networked)_" "" test ${example}) # the two calculators share one
    string(APPEND ignored " example_${test}")
  endif()
endforeach()
file(WRITE ${CMAKE_BINARY_DIR}/CTestCustom.cmake "set(CTEST_CUSTOM_TESTS_IGNORE${ignored})")

# Every program with actors includes node.hpp, so it is compiled only once for all of them.
target_precompile_headers(greeter_test PRIVATE <hanse/actors/node.hpp>)
foreach(program IN LISTS examples)
  get_target_property(libraries ${program} LINK_LIBRARIES)
  if(libraries MATCHES "hanse::(actors|test)")
    target_precompile_headers(${program} REUSE_FROM greeter_test)
  endif()
endforeach()
