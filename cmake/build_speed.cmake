# What makes a build quick: unity builds, precompiled headers, and code that stays unoptimised.
# CONTRIBUTING.md has the reasons.
option(HANSE_QUICK_BUILD "Compile tests, examples and benchmarks unoptimised, with precompiled headers" OFF)
set(HANSE_QUICK_LIBRARIES "" CACHE STRING "The libraries that a quick build compiles likewise, as a regular expression")

if(NOT DEFINED CMAKE_UNITY_BUILD)
  set(CMAKE_UNITY_BUILD ON)
endif()
if(NOT DEFINED CMAKE_UNITY_BUILD_BATCH_SIZE)
  set(CMAKE_UNITY_BUILD_BATCH_SIZE 72) # more files would save little time, and need more memory
endif()

# Compilers are up to a fifth quicker with huge pages.
if(PROJECT_IS_TOP_LEVEL AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
  set(CMAKE_CXX_COMPILER_LAUNCHER env GLIBC_TUNABLES=glibc.malloc.hugetlb=1:glibc.malloc.top_pad=67108864)
endif()

# A build starts as many compilers as it is told to, and those for which there is no memory wait.
find_program(HANSE_FLOCK flock)
find_program(HANSE_BASH bash)
if(HANSE_FLOCK AND HANSE_BASH AND EXISTS /proc/meminfo)
  set(unit_mib 3400) # the largest unit, optimised by GCC
  if(HANSE_QUICK_BUILD AND HANSE_QUICK_LIBRARIES STREQUAL ".*" OR NOT CMAKE_UNITY_BUILD)
    set(unit_mib 2400)
  endif()
  list(PREPEND CMAKE_CXX_COMPILER_LAUNCHER ${HANSE_BASH} ${CMAKE_CURRENT_LIST_DIR}/fit_jobs.sh ${unit_mib} ${PROJECT_BINARY_DIR}/turns)
endif()

# GNU ld takes five times as long as lld, and twice as long as gold.
foreach(linker lld gold)
  find_program(HANSE_LD_${linker} ld.${linker})
  if(HANSE_LD_${linker})
    add_link_options(-fuse-ld=${linker})
    break()
  endif()
endforeach()

if(HANSE_QUICK_BUILD AND HANSE_SANITIZE AND CMAKE_CXX_COMPILER_ID STREQUAL Clang)
  add_compile_options(-fsanitize-ignorelist=${CMAKE_CURRENT_LIST_DIR}/unchecked_pointers.txt -D_GLIBCXX_ASSERTIONS)
  if(HANSE_SANITIZE MATCHES address)
    add_compile_options(-fsanitize-address-outline-instrumentation) # checks are calls: a fifth less to compile
  endif()
endif()

set(HANSE_QUICKEST $<IF:$<CXX_COMPILER_ID:GNU>,-Og,-O0>) # with -O0, GCC takes longer, because it emits every small function

# The precompiled headers.
set(common_templates ${CMAKE_CURRENT_LIST_DIR}/common_templates.hpp)
set(HANSE_HEADERS_standard algorithm array chrono cmath deque filesystem functional list map memory mutex optional set span sstream
  string unordered_map variant vector ${common_templates})
set(HANSE_HEADERS_program chrono future CLI/CLI.hpp nlohmann/json.hpp hanse/lab/plan/plan.hpp hanse/text/json/json_document.hpp
  ${common_templates})
set(HANSE_HEADERS_actors hanse/hanse.hpp hanse/actors/node_parts.hpp hanse/transport/router/router.hpp ${common_templates})

# hanse_precompile(NAME) defines the target hanse_precompiled_NAME.
function(hanse_precompile name)
  set(target hanse_precompiled_${name})
  file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/empty.cpp CONTENT "")
  add_library(${target} OBJECT EXCLUDE_FROM_ALL ${PROJECT_BINARY_DIR}/empty.cpp)
  target_include_directories(${target} PRIVATE ${HANSE_INCLUDE_DIR})
  target_link_libraries(${target} PRIVATE hanse_build_options)
  if(name STREQUAL actors)
    target_link_libraries(${target} PRIVATE CAF::core)
    target_compile_definitions(${target} PRIVATE $<TARGET_PROPERTY:hanse_actors,INTERFACE_COMPILE_DEFINITIONS>)
  elseif(name STREQUAL program)
    target_link_libraries(${target} PRIVATE CLI11::CLI11 nlohmann_json::nlohmann_json)
  endif()
  list(TRANSFORM HANSE_HEADERS_${name} REPLACE ".+" "<\\0>" OUTPUT_VARIABLE headers)
  target_precompile_headers(${target} PRIVATE ${headers})
  hanse_renew_precompiled_header(${target})
  target_compile_options(${target} PRIVATE ${HANSE_QUICKEST} -fPIC -pthread)
endfunction()

# hanse_compile_quickly(TARGETS...) is for code whose speed matters less than its time to compile. Call it after
# target_link_libraries, from which it chooses the precompiled header.
function(hanse_compile_quickly)
  if(NOT HANSE_QUICK_BUILD)
    return()
  endif()
  foreach(target IN LISTS ARGN)
    get_target_property(type ${target} TYPE)
    get_target_property(libraries ${target} LINK_LIBRARIES)
    # With more files in a unit, an edit takes longer. With fewer, a full build does.
    if("${type};${libraries};" MATCHES "^MODULE_LIBRARY|;(CAF::core|hanse::(actors|control|sim|test)|hanse_runtime);")
      set(headers actors)
      set(files_in_unit 20)
    elseif(target STREQUAL hanse_app)
      set(headers program)
      set(files_in_unit 35)
    else()
      set(headers standard)
      set(files_in_unit 50)
    endif()
    if(NOT TARGET hanse_precompiled_${headers})
      hanse_precompile(${headers})
    endif()
    target_precompile_headers(${target} REUSE_FROM hanse_precompiled_${headers})
    target_compile_options(${target} PRIVATE ${HANSE_QUICKEST} -fPIC -pthread) # these must be the flags of the header
    if(type MATCHES "^(STATIC|OBJECT)_LIBRARY") # the demo waits for these
      set(files_in_unit 96)
    endif()
    if(HANSE_QUICK_LIBRARIES)
      set_target_properties(${target} PROPERTIES UNITY_BUILD_BATCH_SIZE ${files_in_unit})
    endif()
  endforeach()
endfunction()

# hanse_choose_optimisation(NAME) applies HANSE_QUICK_LIBRARIES to the library hanse_NAME.
function(hanse_choose_optimisation name)
  if(name MATCHES "^(${HANSE_QUICK_LIBRARIES})$")
    hanse_compile_quickly(hanse_${name})
  elseif(name MATCHES "^(control|http|app|runtime)$") # little of a node's work passes them, and small code is quicker to compile
    target_compile_options(hanse_${name} PRIVATE $<$<CONFIG:Release>:-Os>)
  elseif(HANSE_QUICK_BUILD)
    # The linker keeps the first copy of an inline function. So optimised layers go before a program's own code, whose
    # unoptimised copies would make them up to three times as slow.
    set(has_layers $<BOOL:$<TARGET_PROPERTY:ENABLE_EXPORTS>>) # `hanse` already links whole layers for its plug-ins
    set(is_program $<AND:$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>,$<NOT:${has_layers}>>)
    set(whole "LINKER:SHELL:--whole-archive \"$<TARGET_FILE:hanse_${name}>\" --no-whole-archive")
    target_link_options(hanse_${name} INTERFACE "$<BUILD_INTERFACE:$<${is_program}:${whole}>>")
  endif()
endfunction()
