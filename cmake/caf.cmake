# Refuses a CAF that Hanse cannot be compiled with. Its version says too little: CAF's main branch calls itself 1.1.0.

# hanse_caf_lacks(VARIABLE ARGUMENTS…) lists what Hanse needs of CAF and does not find. The arguments tell try_compile where CAF is.
function(hanse_caf_lacks variable)
  set(source [[
    #include <caf/fwd.hpp>
    #include <type_traits>
    #if __has_include(<caf/config_value.hpp>) // Clang cannot compile that of CAF 0.18 as C++23; scripts/bootstrap mends it
    #include <caf/config_value.hpp>
    #endif
    #if !__has_include(<caf/action.hpp>) || !__has_include(<caf/disposable.hpp>)
    #error lacks caf::action and caf::disposable;
    #endif
    #if !__has_include(<caf/default_attachable.hpp>)
    #error lacks caf::default_attachable;
    #endif
    #if !__has_include(<caf/scheduler/test_coordinator.hpp>) && !__has_include(<caf/detail/actor_system_access.hpp>)
    #error lacks a scheduler that the simulator can replace;
    #endif
    static_assert(std::is_integral_v<caf::type_id_t>, "lacks type ids that are integers;");
  ]])
  set(CMAKE_TRY_COMPILE_TARGET_TYPE STATIC_LIBRARY)
  set(CMAKE_CXX_SCAN_FOR_MODULES OFF) # the scan would end at the first #error
  try_compile(compiles SOURCE_FROM_VAR caf.cpp source NO_CACHE ${ARGN} CXX_STANDARD 23 OUTPUT_VARIABLE said)
  string(REGEX MATCHALL "lacks [^;\n]+" lacks "${said}")
  list(TRANSFORM lacks REPLACE "^lacks " "")
  list(REMOVE_DUPLICATES lacks)
  if(NOT compiles AND NOT lacks)
    set(lacks "headers that ${CMAKE_CXX_COMPILER} can compile")
  endif()
  set(${variable} "${lacks}" PARENT_SCOPE)
endfunction()

if(SKBUILD AND NOT CAF_DIR) # pip runs nothing before CMake
  execute_process(COMMAND ${CMAKE_CURRENT_LIST_DIR}/../scripts/bootstrap --caf-only COMMAND_ERROR_IS_FATAL ANY)
endif()
if(TARGET CAF::core) # a project that includes this one may bundle CAF
  get_target_property(hanse_caf_folders CAF::core INTERFACE_INCLUDE_DIRECTORIES)
  string(REGEX MATCHALL "/[^;>]+" hanse_caf_folders "${hanse_caf_folders}") # also within $<BUILD_INTERFACE:…>
  list(TRANSFORM hanse_caf_folders REPLACE "(.+)" "\"-I\\1\"")
  hanse_caf_lacks(hanse_lacks COMPILE_DEFINITIONS ${hanse_caf_folders})
  if(hanse_lacks AND NOT hanse_lacks MATCHES "^headers") # the project may name their folders in another way
    list(JOIN hanse_lacks ", " hanse_lacks)
    message(FATAL_ERROR "Hanse cannot use this project's CAF::core, which lacks ${hanse_lacks}. "
      "Bundle a release of CAF from 0.18.7 to 1.2, except 0.19.5 and 0.19.6.")
  endif()
else()
  find_package(CAF QUIET COMPONENTS core)
  if(NOT TARGET CAF::core)
    list(APPEND hanse_missing CAF)
  else()
    hanse_caf_lacks(hanse_lacks LINK_LIBRARIES CAF::core)
    if(hanse_lacks)
      list(JOIN hanse_lacks ", " hanse_lacks)
      message(STATUS "Unfit: the CAF in ${CAF_DIR} lacks ${hanse_lacks}")
      list(APPEND hanse_missing CAF)
      unset(CAF_DIR CACHE) # so that the next run looks again
    else()
      hanse_check_version(CAF "${CAF_VERSION}")
    endif()
  endif()
endif()
