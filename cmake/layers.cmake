# Functions that declare a layer of the library or a test program. Layers may depend only on those to their left.
set(HANSE_LAYERS crypto protocols transport domains actors apps)

# A folder of links makes `#include "hanse/crypto/hash.hpp"` work in the source tree as it does after installation.
set(HANSE_INCLUDE_DIR ${PROJECT_BINARY_DIR}/include)
file(MAKE_DIRECTORY ${HANSE_INCLUDE_DIR}/hanse)
foreach(layer crypto protocols transport domains actors)
  file(CREATE_LINK ${PROJECT_SOURCE_DIR}/${layer} ${HANSE_INCLUDE_DIR}/hanse/${layer} SYMBOLIC)
endforeach()
foreach(floor text control node lab cli)
  file(CREATE_LINK ${PROJECT_SOURCE_DIR}/apps/${floor} ${HANSE_INCLUDE_DIR}/hanse/${floor} SYMBOLIC)
endforeach()

# The short names of the interface, such as hanse/test/world.hpp.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS cmake/interface.txt)
file(STRINGS ${PROJECT_SOURCE_DIR}/cmake/interface.txt rows REGEX "^[a-z].* ")
foreach(row IN LISTS rows)
  string(REGEX MATCH "(.+) (.+)" row "${row}")
  file(CONFIGURE OUTPUT ${HANSE_INCLUDE_DIR}/hanse/${CMAKE_MATCH_2} CONTENT "#include \"hanse/${CMAKE_MATCH_1}\"\n")
endforeach()

# The folders of apps/lab, by the library that they belong to.
set(HANSE_LAB_CORE network plan faults checks work search trials picture)
set(HANSE_LAB_NODES world workload replicas)
set(HANSE_LAB_PROGRAM record files platforms cluster steps runner figures)

add_library(hanse_build_options INTERFACE)
target_compile_features(hanse_build_options INTERFACE cxx_std_23)
target_compile_options(hanse_build_options INTERFACE -Wall -Wextra -Wpedantic)
if(NOT CAF_VERSION VERSION_LESS 1 OR NOT CAF_VERSION) # a bundled CAF may not tell its version
  target_compile_options(hanse_build_options INTERFACE # 0.18 has only what 1.x deprecates
    $<$<NOT:$<BOOL:$<TARGET_PROPERTY:HANSE_WITHOUT_CAF>>>:-Wno-deprecated-declarations>)
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL Clang)
  target_compile_options(hanse_build_options INTERFACE -Wno-c2y-extensions) # CAF's macros use __COUNTER__
  target_compile_options(hanse_build_options INTERFACE -fno-unique-section-names) # each would repeat a function's long name
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU)
  # GCC is quicker if it makes no functions of std::move and its like, and collects its garbage only beyond 1 GB.
  target_compile_options(hanse_build_options INTERFACE -ffold-simple-inlines --param=ggc-min-heapsize=1000000)
endif()
if(HANSE_SANITIZE)
  add_compile_options(-fsanitize=${HANSE_SANITIZE} -fno-omit-frame-pointer -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${HANSE_SANITIZE})
endif()

# Profile-guided optimisation of the layers that each message passes; see scripts/optimise.
set(HANSE_PROFILE "" CACHE STRING "'collect' or 'use' a profile of the hot layers; needs GCC")
if(HANSE_PROFILE AND NOT (CMAKE_CXX_COMPILER_ID STREQUAL GNU AND HANSE_PROFILE MATCHES "^(collect|use)$"))
  message(FATAL_ERROR "HANSE_PROFILE is 'collect' or 'use', and needs GCC. Name that compiler in CXX.")
endif()
function(hanse_apply_profile target)
  if(HANSE_PROFILE STREQUAL collect)
    target_compile_options(${target} PRIVATE -fprofile-generate)
    target_link_options(${target} INTERFACE -fprofile-generate)
  elseif(HANSE_PROFILE STREQUAL use) # threads have counted without locks, and code that has not run stays optimised
    target_compile_options(${target} PRIVATE -fprofile-use -fprofile-correction -fprofile-partial-training
                                             -Wno-stringop-overflow) # with a profile, GCC warns of sizes that cannot occur
  endif()
endfunction()

# hanse_sources(VARIABLE FOLDER...) lists the .cpp files below these folders.
function(hanse_sources variable)
  list(TRANSFORM ARGN APPEND /*.cpp)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${ARGN})
  set(${variable} ${sources} PARENT_SCOPE)
endfunction()

# hanse_layer(NAME [FOLDERS ...] USES <public dependencies> USES_PRIVATE <others>) defines hanse_NAME and hanse::NAME
# from the .cpp files below FOLDERS, by default the current folder.
function(hanse_layer name)
  cmake_parse_arguments(arg "" "" "FOLDERS;USES;USES_PRIVATE" ${ARGN})
  if(NOT arg_FOLDERS)
    set(arg_FOLDERS ${CMAKE_CURRENT_SOURCE_DIR})
  endif()
  hanse_sources(sources ${arg_FOLDERS})
  add_library(hanse_${name} STATIC ${sources})
  add_library(hanse::${name} ALIAS hanse_${name})
  target_include_directories(hanse_${name} PUBLIC $<BUILD_INTERFACE:${HANSE_INCLUDE_DIR}> $<INSTALL_INTERFACE:include>)
  set_target_properties(hanse_${name} PROPERTIES EXPORT_NAME ${name})
  if(NOT HANSE_QUICK_BUILD OR NOT name MATCHES "^(${HANSE_QUICK_LIBRARIES})$") # the others have -fPIC from their precompiled headers
    set_target_properties(hanse_${name} PROPERTIES POSITION_INDEPENDENT_CODE ON) # for the shared libraries of users
    target_compile_options(hanse_${name} PRIVATE -fno-semantic-interposition)
  endif()
  if(NOT PROJECT_IS_TOP_LEVEL AND NOT HANSE_BUILD_PROGRAM)
    set_target_properties(hanse_${name} PROPERTIES EXCLUDE_FROM_ALL ON)
  endif()
  target_link_libraries(hanse_${name} PUBLIC ${arg_USES} PRIVATE ${arg_USES_PRIVATE}
                                      $<BUILD_INTERFACE:hanse_build_options>)
  target_compile_features(hanse_${name} PUBLIC cxx_std_23)
  if(NOT name MATCHES "^(actors|sim|control)$")
    set_target_properties(hanse_${name} PROPERTIES HANSE_WITHOUT_CAF ON)
  endif()
  if(name MATCHES "^(protocols|transport|actors)$")
    hanse_apply_profile(hanse_${name})
  endif()
  hanse_choose_optimisation(${name})
endfunction()

set(HANSE_TEST_TIMEOUT_S 600) # five times as long as the slowest test on two idle cores
if(HANSE_SANITIZE)
  set(HANSE_TEST_TIMEOUT_S 1500)
endif()

# hanse_test(NAME LABEL unit|sim|cluster [OPTIMISED] [SOURCES ...] USES ...) defines one doctest program, which CTest runs as one
# test. Without SOURCES, it has all .cpp files below the current folder. OPTIMISED is for a test that spends its time in its own code.
function(hanse_test name)
  cmake_parse_arguments(arg "OPTIMISED" "LABEL" "SOURCES;USES" ${ARGN})
  if(NOT arg_SOURCES)
    hanse_sources(arg_SOURCES ${CMAKE_CURRENT_SOURCE_DIR})
  endif()
  add_executable(${name} ${arg_SOURCES})
  target_link_libraries(${name} PRIVATE ${arg_USES} doctest::doctest hanse_test_main hanse_build_options)
  target_include_directories(${name} PRIVATE ${PROJECT_SOURCE_DIR}/test)
  target_compile_definitions(${name} PRIVATE HANSE_VECTORS_DIR="${HANSE_VECTORS_DIR}"
                                             HANSE_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
  if(NOT arg_LABEL STREQUAL sim)
    target_compile_options(${name} PRIVATE ${HANSE_QUICKEST}) # optimising these tests takes longer than running them
  endif()
  if(NOT arg_OPTIMISED OR HANSE_QUICK_LIBRARIES)
    hanse_compile_quickly(${name})
  endif()
  add_test(NAME ${name} COMMAND ${name})
  set_tests_properties(${name} PROPERTIES LABELS ${arg_LABEL} TIMEOUT ${HANSE_TEST_TIMEOUT_S})
endfunction()
