foreach(part CORE NODES PROGRAM)
  list(TRANSFORM HANSE_LAB_${part} PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/lab/ OUTPUT_VARIABLE lab_${part})
endforeach()

# hanse_gather(TARGET FUNCTION NAMESPACE TYPE HEADER FILES…) makes a function that returns one TYPE for each file. The file
# NAME.cpp or NAME.hpp defines `TYPE NAME()`. So a new fault or step needs no line outside of its own file.
function(hanse_gather target function namespace type header)
  list(TRANSFORM ARGN REPLACE "^.*/(.*)\\..pp$" "\\1()" OUTPUT_VARIABLE calls)
  list(JOIN calls ", " calls)
  list(FILTER ARGN INCLUDE REGEX "hpp$")
  list(TRANSFORM ARGN REPLACE "^.*/apps/lab/" "")
  list(PREPEND ARGN ${header})
  list(TRANSFORM ARGN REPLACE ".+" "#include \"hanse/lab/\\0\"\n")
  list(JOIN ARGN "" includes)
  set(output ${CMAKE_CURRENT_BINARY_DIR}/${function}.cpp)
  file(CONFIGURE OUTPUT ${output} CONTENT "${includes}namespace ${namespace} {
${type} ${calls};
std::vector<${type}> ${function}() { return {${calls}}; }
}\n")
  target_sources(${target} PRIVATE ${output})
endfunction()

# The parts of the simulator that need neither nodes nor CAF: the network, scenarios, judges, and trials of protocols.
hanse_layer(sim_core
  FOLDERS ${lab_CORE}
  USES hanse::crypto hanse::protocols hanse::transport hanse::domains
  USES_PRIVATE $<BUILD_INTERFACE:nlohmann_json::nlohmann_json>)
foreach(file page.html stores.js view.js)
  file(READ lab/picture/page/${file} page_${file})
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS lab/picture/page/${file})
endforeach()
string(REPLACE "@SCRIPTS@" "${page_stores.js}${page_view.js}" page "${page_page.html}")
file(CONFIGURE OUTPUT picture_page.cpp @ONLY CONTENT [[#include <string_view>
namespace hanse::sim {
std::string_view picture_page() { return R"~~(@page@)~~"; }
}
]])
target_sources(hanse_sim_core PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/picture_page.cpp)
set_source_files_properties(${CMAKE_CURRENT_BINARY_DIR}/picture_page.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
file(GLOB files CONFIGURE_DEPENDS lab/faults/*_faults.hpp)
hanse_gather(hanse_sim_core fault_files hanse::sim fault_file plan/fault_type.hpp ${files})

# The simulator: whole nodes under a seed, for scenarios and for tests of engines. hanse::test is another name for it.
hanse_layer(sim
  FOLDERS ${lab_NODES}
  USES hanse::actors hanse::sim_core
  USES_PRIVATE $<BUILD_INTERFACE:nlohmann_json::nlohmann_json>)
add_library(hanse_test INTERFACE)
add_library(hanse::test ALIAS hanse_test)
set_target_properties(hanse_test PROPERTIES EXPORT_NAME test)
target_link_libraries(hanse_test INTERFACE hanse::sim)

# The local sockets and the commands behind them, for the program and for nodes inside other programs.
file(GLOB folders LIST_DIRECTORIES true text control node/*)
list(FILTER folders EXCLUDE REGEX "/node/(engines|http|life|mirror|[^/]*\\.[a-z]+)$")
hanse_layer(control
  FOLDERS ${folders}
  USES hanse::actors
  USES_PRIVATE $<BUILD_INTERFACE:nlohmann_json::nlohmann_json> $<BUILD_INTERFACE:msgpackc-cxx>) # only headers
target_sources(hanse_control PRIVATE node/control_socket.cpp node/runtime_backend.cpp)
target_compile_definitions(hanse_control PRIVATE HANSE_VERSION="${PROJECT_VERSION}")

if(NOT HANSE_BUILD_PROGRAM)
  return()
endif()

# HTTP is a unit of its own, because Boost's headers are large.
hanse_sources(http_sources ${CMAKE_CURRENT_SOURCE_DIR}/node/http)
add_library(hanse_http STATIC ${http_sources})
target_link_libraries(hanse_http PUBLIC hanse::crypto
  PRIVATE $<LINK_ONLY:hanse::control> Boost::headers OpenSSL::SSL nlohmann_json::nlohmann_json hanse_build_options)
target_compile_options(hanse_http PRIVATE -Wno-deprecated-declarations) # Boost 1.74 uses std::aligned_storage
hanse_choose_optimisation(http)

# The command line, the mirror and the laboratory. Their sources do not use CAF.
set(folders node/mirror cli)
list(TRANSFORM folders PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)
hanse_layer(app
  FOLDERS ${folders} ${lab_PROGRAM}
  USES hanse::sim_core $<LINK_ONLY:hanse::sim> $<LINK_ONLY:hanse::control> hanse::crypto hanse::protocols hanse::transport hanse::domains
       hanse_http nlohmann_json::nlohmann_json
  USES_PRIVATE CLI11::CLI11 OpenSSL::Crypto Threads::Threads ${CMAKE_DL_LIBS} $<BUILD_INTERFACE:msgpackc-cxx>)
target_include_directories(hanse_app SYSTEM PRIVATE ${libpq_INCLUDE_DIRS}) # node/mirror/postgres.cpp loads the library
target_compile_definitions(hanse_app PRIVATE HANSE_VERSION="${PROJECT_VERSION}" HANSE_CAF_VERSION="${CAF_VERSION}"
  HANSE_COMPILER="${CMAKE_CXX_COMPILER_ID}-${CMAKE_CXX_COMPILER_VERSION}")
file(GLOB files CONFIGURE_DEPENDS lab/steps/*_steps.cpp)
list(FILTER files EXCLUDE REGEX "/rule_steps.cpp$") # no scenario names these
hanse_gather(hanse_app step_files hanse::app step_kinds steps/steps.hpp ${files})

# hanse_embed(FUNCTION ROOT FILES…) makes a function that returns these files, which are built into the program.
function(hanse_embed function root)
  set(output ${CMAKE_CURRENT_BINARY_DIR}/${function}.cpp)
  list(TRANSFORM ARGN PREPEND ${root}/ OUTPUT_VARIABLE paths)
  list(JOIN ARGN "," files)
  add_custom_command(OUTPUT ${output}
    COMMAND ${CMAKE_COMMAND} -DOUTPUT=${output} -DFUNCTION=${function} -DROOT=${root} -DFILES=${files}
      -P ${PROJECT_SOURCE_DIR}/cmake/embed.cmake
    DEPENDS ${paths} ${PROJECT_SOURCE_DIR}/cmake/embed.cmake VERBATIM)
  target_sources(hanse_app PRIVATE ${output})
endfunction()
hanse_embed(engine_templates ${CMAKE_CURRENT_SOURCE_DIR}/templates/engine
  CMakeLists.txt.in NAME.hpp.in NAME_engine.hpp.in README.md.in config.json.in plugin.cpp.in test.cpp.in)
hanse_embed(python_templates ${CMAKE_CURRENT_SOURCE_DIR}/templates/python NAME.py.in README.md.in test_NAME.py.in test_NAME_faults.py.in)
hanse_embed(durable_templates ${CMAKE_CURRENT_SOURCE_DIR}/templates/durable NAME_engine.hpp.in test.cpp.in NAME.py.in test_NAME.py.in
  test_NAME_faults.py.in)
hanse_embed(plugin_templates ${CMAKE_CURRENT_SOURCE_DIR}/templates/plugin CMakeLists.txt.in README.md.in
  transport.cpp.in transport.json.in carrier.cpp.in carrier.json.in policy.cpp.in policy.json.in
  dissemination.cpp.in dissemination.json.in storage.cpp.in storage.json.in)
hanse_embed(completion_scripts ${CMAKE_CURRENT_SOURCE_DIR}/cli/completion bash zsh fish)
hanse_embed(plot_script ${CMAKE_CURRENT_SOURCE_DIR}/lab/figures plots.py)
hanse_embed(dashboard_files ${CMAKE_CURRENT_SOURCE_DIR}/cli/watch/dashboard
  elements.js page.html page.js sections.js style.css topology.js)

# The node behind the program and its own engines, on CAF. These are objects and not an archive: hanse_app calls back into
# them (start_node), and archives that need each other depend on the linker's order.
set(folders node/engines node/life lab/agent lab/simulation)
list(TRANSFORM folders PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)
hanse_sources(runtime_sources ${folders})
add_library(hanse_runtime OBJECT ${runtime_sources} start_node.cpp)
target_link_libraries(hanse_runtime PUBLIC hanse::app hanse::test PRIVATE nlohmann_json::nlohmann_json hanse_build_options)
hanse_choose_optimisation(runtime)
target_compile_definitions(hanse_runtime PRIVATE HANSE_VERSION="${PROJECT_VERSION}")

add_executable(hanse_program main.cpp)
set_target_properties(hanse_program PROPERTIES OUTPUT_NAME hanse)
target_link_libraries(hanse_program PRIVATE hanse_runtime hanse_build_options)
# Plug-ins take Hanse from the program, so it exports its symbols and contains every layer as a whole.
set_target_properties(hanse_program PROPERTIES ENABLE_EXPORTS ON)
target_link_options(hanse_program PRIVATE LINKER:-z,now) # or each run of a search would look up the same symbols
foreach(layer crypto protocols transport domains actors)
  target_sources(hanse_program PRIVATE $<TARGET_OBJECTS:hanse_${layer}>)
endforeach()

# The manual and the completions, made by the program from its own --help.
set(hanse_manual ${CMAKE_CURRENT_BINARY_DIR}/manual)
add_custom_command(OUTPUT ${hanse_manual}/hanse.1 ${hanse_manual}/hanse.bash ${hanse_manual}/_hanse ${hanse_manual}/hanse.fish
  COMMAND ${CMAKE_COMMAND} -E make_directory ${hanse_manual}
  COMMAND hanse_program man --out ${hanse_manual}
  COMMAND hanse_program completion bash > ${hanse_manual}/hanse.bash
  COMMAND hanse_program completion zsh > ${hanse_manual}/_hanse
  COMMAND hanse_program completion fish > ${hanse_manual}/hanse.fish
  DEPENDS hanse_program VERBATIM)
add_custom_target(hanse_manual ALL DEPENDS ${hanse_manual}/hanse.1)

add_subdirectory(examples)
