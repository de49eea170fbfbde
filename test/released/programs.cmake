# programs.sh puts this file at the top of a release's sources. It builds the release's EXAMPLES, with their own tests, and the
# PROJECTS of its templates, against an installed Hanse.
cmake_minimum_required(VERSION 4.4)
project(released_programs LANGUAGES CXX)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
find_package(hanse ${RELEASE} REQUIRED)
find_package(CLI11 REQUIRED)
add_compile_options($<$<CXX_COMPILER_ID:GNU>:-Og>) # GCC is quicker with it than with -O0
add_compile_options($<$<CXX_COMPILER_ID:GNU>:--param=ggc-min-heapsize=1000000>) # and if it seldom collects its garbage
find_program(LLD ld.lld)
add_link_options($<$<BOOL:${LLD}>:-fuse-ld=lld>) # test/package links with the system's linker
enable_testing()

# The examples' own CMakeLists.txt expects these.
set(HANSE_BUILD_TESTS ON)
add_custom_target(unit_tests)
add_library(hanse_build_options INTERFACE)
function(hanse_compile_quickly)
endfunction()
add_executable(hanse_program IMPORTED)
set_target_properties(hanse_program PROPERTIES IMPORTED_LOCATION ${HANSE_PROGRAM})

separate_arguments(EXAMPLES)
separate_arguments(PROJECTS)
foreach(folder IN ITEMS apps/examples ${PROJECTS})
  add_subdirectory(${folder})
endforeach()

if(weather IN_LIST EXAMPLES) # the tutorial's application, which is otherwise a project of its own
  list(APPEND EXAMPLES weather_test)
  set_target_properties(weather weather_test PROPERTIES EXCLUDE_FROM_ALL OFF)
  add_test(NAME weather COMMAND weather_test)
endif()
if(EXAMPLES MATCHES "_calculator") # the two share one test
  list(APPEND EXAMPLES local_calculator networked_calculator)
endif()
get_directory_property(all_examples DIRECTORY apps/examples BUILDSYSTEM_TARGETS)
foreach(example IN LISTS all_examples)
  if(NOT example IN_LIST EXAMPLES)
    set_target_properties(${example} PROPERTIES EXCLUDE_FROM_ALL ON)
    string(REGEX REPLACE "^(local|networked)_" "" test ${example})
    string(APPEND ignored " example_${test}")
  endif()
endforeach()
if(NOT jobs_plugin IN_LIST EXAMPLES)
  string(APPEND ignored " example_jobs_sim example_jobs_cluster")
endif()
file(WRITE ${CMAKE_BINARY_DIR}/CTestCustom.cmake "set(CTEST_CUSTOM_TESTS_IGNORE${ignored})")

# Every program with actors includes node.hpp, so it is compiled only once for all of them.
file(CONFIGURE OUTPUT empty.cpp CONTENT "")
add_library(node_header OBJECT EXCLUDE_FROM_ALL ${CMAKE_BINARY_DIR}/empty.cpp)
target_link_libraries(node_header PRIVATE hanse::test)
target_precompile_headers(node_header PRIVATE <hanse/actors/node.hpp>)
foreach(program IN LISTS all_examples ITEMS greeter_test)
  if(TARGET ${program})
    get_target_property(libraries ${program} LINK_LIBRARIES)
    if(libraries MATCHES "hanse::(actors|test)")
      target_precompile_headers(${program} REUSE_FROM node_header)
    endif()
  endif()
endforeach()
