# hanse_add_plugin(NAME SOURCES ...) defines NAME.so, with engines that a node loads by name (docs/guide/plugins.md). It
# uses only headers. The program that loads it provides Hanse and CAF, so that there is one copy of each.
function(hanse_add_plugin name)
  cmake_parse_arguments(arg "" "" "SOURCES" ${ARGN})
  add_library(${name} MODULE ${arg_SOURCES})
  set_target_properties(${name} PROPERTIES PREFIX "" CXX_SCAN_FOR_MODULES OFF)
  target_compile_features(${name} PRIVATE cxx_std_23)
  foreach(target hanse::actors CAF::core)
    target_include_directories(${name} SYSTEM PRIVATE
      $<TARGET_PROPERTY:${target},INTERFACE_INCLUDE_DIRECTORIES>)
    target_compile_definitions(${name} PRIVATE $<TARGET_PROPERTY:${target},INTERFACE_COMPILE_DEFINITIONS>)
  endforeach()
  if(TARGET hanse_build_stamp)
    add_dependencies(${name} hanse_build_stamp)
  endif()
  cmake_language(EVAL CODE "cmake_language(DEFER CALL hanse_renew_precompiled_header [[${name}]])") # it may get one later
endfunction()

# hanse_renew_precompiled_header(TARGET) lets a build precompile the target's headers again if Clang would refuse the old
# result. An update of the system gives headers and compilers the dates of their packages, which no build tool takes for
# a change. So each build asks Clang, and touches an empty header that is among the precompiled ones.
function(hanse_renew_precompiled_header target)
  get_target_property(headers ${target} PRECOMPILE_HEADERS)
  if(NOT headers OR NOT CMAKE_CXX_COMPILER_ID STREQUAL Clang) # GCC goes on with or without the old result
    return()
  endif()
  set(stamp ${CMAKE_CURRENT_BINARY_DIR}/${target}_renewed.hpp)
  file(CONFIGURE OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/${target}_renew.sh @ONLY CONTENT [[
stamp=$1 folder=$2
shift 2
for old in "$folder"/*.pch "$folder"/*/*.pch; do # without the language, Clang reads it as C, and crashes
  [ ! -f "$old" ] || "$@" -x c++ -std=c++23 -verify-pch "$old" 2>/dev/null || touch "$stamp"
done
[ -f "$stamp" ] || touch "$stamp"
]])
  separate_arguments(compiler UNIX_COMMAND "${CMAKE_CXX_COMPILER_ARG1}") # as in CXX="ccache clang++"
  add_custom_target(${target}_renew BYPRODUCTS ${stamp} VERBATIM COMMENT "Checking the precompiled header of ${target}"
    COMMAND sh ${target}_renew.sh ${stamp} CMakeFiles/${target}.dir ${CMAKE_CXX_COMPILER} ${compiler})
  add_dependencies(${target} ${target}_renew)
  target_precompile_headers(${target} PRIVATE ${stamp})
endfunction()
