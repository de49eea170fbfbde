# Tests mirror the layers: test/<layer>/<file>_test.cpp, one program per layer.
set(HANSE_NEW_SEEDS 0 CACHE STRING "How many new seeds the tests of the simulator run")
set(HANSE_FIRST_SEED 1000000 CACHE STRING "The first of the new seeds")

add_library(hanse_test_main STATIC main.cpp)
target_link_libraries(hanse_test_main PUBLIC doctest::doctest hanse_build_options)
target_include_directories(hanse_test_main PRIVATE ${HANSE_INCLUDE_DIR})
target_compile_definitions(hanse_test_main PUBLIC DOCTEST_CONFIG_SUPER_FAST_ASSERTS) # an eighth less to compile
if(CMAKE_CXX_COMPILER_ID STREQUAL Clang AND CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 22)
  # There, doctest names tests by their lines, which clash when several files are compiled as one.
  target_compile_definitions(hanse_test_main PUBLIC DOCTEST_COUNTER=__COUNTER__)
  target_compile_options(hanse_test_main PUBLIC -Wpedantic -Wno-c2y-extensions) # a later -Wpedantic would undo it
  target_compile_definitions(hanse_test_main PUBLIC _GLIBCXX_CISO646) # doctest 2.4.9 includes that header, which warns
endif()
if(HANSE_SANITIZE)
  target_compile_definitions(hanse_test_main PUBLIC HANSE_SANITIZED)
endif()
string(COMPARE EQUAL "${HANSE_QUICK_LIBRARIES}" ".*" HANSE_UNOPTIMISED) # 1 or 0
if(HANSE_SANITIZE OR HANSE_UNOPTIMISED)
  target_compile_definitions(hanse_test_main PUBLIC HANSE_SLOW_BUILD) # long tests do less
endif()

# hanse_test_needs(TEST TARGETS…) names targets that a test finds by itself, so that scripts/test builds them for it.
function(hanse_test_needs test)
  list(TRANSFORM ARGN REPLACE ".+" "$<TARGET_FILE:\\0>")
  set_property(TEST ${test} APPEND PROPERTY REQUIRED_FILES ${ARGN})
endfunction()

# hanse_vectors_test(NAME PROGRAM CASE LABEL) runs a doctest case that reads external vectors as a test of its own, so that CTest
# reports "skipped" when they are missing. The case is marked with doctest::skip() and then prints "SKIPPED: ".
function(hanse_vectors_test name program case label)
  add_test(NAME ${name} COMMAND ${program} --no-skip "--test-case=${case}")
  set_tests_properties(${name} PROPERTIES LABELS ${label} TIMEOUT ${HANSE_TEST_TIMEOUT_S} SKIP_REGULAR_EXPRESSION "SKIPPED: "
    FAIL_REGULAR_EXPRESSION "test cases: +0 ")
endfunction()

# hanse_add_suites(SOURCES FOLDERS…) adds subfolders that define their own programs, and removes their files from the list SOURCES.
function(hanse_add_suites variable)
  foreach(folder IN LISTS ARGN)
    add_subdirectory(${folder})
    hanse_sources(of_suite ${CMAKE_CURRENT_SOURCE_DIR}/${folder})
    list(REMOVE_ITEM ${variable} ${of_suite})
  endforeach()
  set(${variable} ${${variable}} PARENT_SCOPE)
endfunction()

foreach(dir IN ITEMS crypto protocols transport domains formats fuzz sim actors generated apps cluster compile package released tidy users)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${dir}/CMakeLists.txt)
    add_subdirectory(${dir})
  endif()
endforeach()
