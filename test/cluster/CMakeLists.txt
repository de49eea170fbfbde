# Tests that start real node processes.
hanse_test(cluster_block_crash_test LABEL cluster USES hanse::actors SOURCES block_crash_test.cpp)

hanse_test(cluster_engines_test LABEL cluster USES hanse::actors SOURCES engines_test.cpp)

hanse_test(cluster_crash_test LABEL cluster USES hanse_runtime nlohmann_json::nlohmann_json SOURCES crash_test.cpp)
target_compile_definitions(cluster_crash_test PRIVATE HANSE_PROGRAM="$<TARGET_FILE:hanse_program>")
add_dependencies(cluster_crash_test hanse_program)

# Strangers and members who try to stop a node, and what is left of its honest traffic.
add_executable(hostile_peer hostile_peer.cpp)
target_link_libraries(hostile_peer PRIVATE hanse::transport hanse::domains hanse_build_options)
target_include_directories(hostile_peer PRIVATE ${PROJECT_SOURCE_DIR}/test)
hanse_compile_quickly(hostile_peer)
hanse_test(cluster_attacks_test LABEL cluster USES hanse_runtime nlohmann_json::nlohmann_json SOURCES attacks_test.cpp)
target_compile_definitions(cluster_attacks_test PRIVATE HANSE_PROGRAM="$<TARGET_FILE:hanse_program>"
                                                        HANSE_HOSTILE_PEER="$<TARGET_FILE:hostile_peer>")
add_dependencies(cluster_attacks_test hanse_program hostile_peer)
set_tests_properties(cluster_attacks_test PROPERTIES RUN_SERIAL ON) # it compares response times

# The demo, in a folder that has none of our files.
add_test(NAME cluster_demo
  COMMAND hanse_program cluster run ${PROJECT_SOURCE_DIR}/apps/scenarios/demo.json)
set_tests_properties(cluster_demo PROPERTIES LABELS cluster TIMEOUT 240)

add_test(NAME sim_steps COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/simulated_steps.sh $<TARGET_FILE:hanse_program>)
set_tests_properties(sim_steps PROPERTIES LABELS sim TIMEOUT 120)

add_test(NAME cluster_outage_steps COMMAND hanse_program cluster run ${PROJECT_SOURCE_DIR}/apps/scenarios/outages.json)
set_tests_properties(cluster_outage_steps PROPERTIES LABELS cluster TIMEOUT 120)

add_test(NAME cluster_clean_restarts COMMAND hanse_program cluster run ${CMAKE_CURRENT_SOURCE_DIR}/clean_restarts.json)
set_tests_properties(cluster_clean_restarts PROPERTIES LABELS cluster TIMEOUT 120)

file(GLOB scripts CONFIGURE_DEPENDS carriers/*.sh domains/*.sh outages.sh upkeep.sh)
foreach(script IN LISTS scripts)
  cmake_path(GET script STEM name)
  add_test(NAME cluster_${name} COMMAND ${script} $<TARGET_FILE:hanse_program>)
  set_tests_properties(cluster_${name} PROPERTIES LABELS cluster TIMEOUT 240)
endforeach()

add_library(other_clock MODULE other_clock.cpp)
add_test(NAME cluster_clocks
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/clocks.sh $<TARGET_FILE:hanse_program> $<TARGET_FILE:other_clock>)
set_tests_properties(cluster_clocks PROPERTIES LABELS cluster TIMEOUT 180)

add_test(NAME cluster_engine_commands COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/engines.sh $<TARGET_FILE:hanse_program>)
set_tests_properties(cluster_engine_commands PROPERTIES LABELS cluster TIMEOUT 120)

# With a program of the previous release, which test/released/build_release.sh builds; skipped without.
set(HANSE_PREVIOUS_PROGRAM "" CACHE FILEPATH "The program hanse of the previous release, for the test of a rolling upgrade")
if(NOT HANSE_PREVIOUS_PROGRAM)
  set(HANSE_PREVIOUS_PROGRAM ${PROJECT_SOURCE_DIR}/.deps/hanse-0.10/hanse)
endif()
add_test(NAME cluster_upgrade COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/python/run.sh $<TARGET_FILE:hanse_program> ../upgrade.py
  $<TARGET_FILE:hanse_program> ${HANSE_PREVIOUS_PROGRAM})
set_tests_properties(cluster_upgrade PROPERTIES LABELS cluster TIMEOUT 600 SKIP_RETURN_CODE 77 COST 60)

# With python3-msgpack; skipped elsewhere.
add_test(NAME cluster_python COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/python.sh $<TARGET_FILE:hanse_program>)
set_tests_properties(cluster_python PROPERTIES LABELS cluster TIMEOUT 180 SKIP_RETURN_CODE 77)
add_subdirectory(python)

# As root, with iproute2; skipped elsewhere.
add_test(NAME cluster_namespaces COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/namespaces.sh $<TARGET_FILE:hanse_program>)
set_tests_properties(cluster_namespaces PROPERTIES LABELS cluster TIMEOUT 240 SKIP_RETURN_CODE 77)

# As root, with iproute2 and openssh-server; skipped elsewhere.
add_test(NAME cluster_hosts COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/hosts.sh $<TARGET_FILE:hanse_program> $<TARGET_FILE:raft_plugin>)
set_tests_properties(cluster_hosts PROPERTIES LABELS cluster TIMEOUT 360 SKIP_RETURN_CODE 77)

# As root, with iproute2 and python3; skipped elsewhere.
add_test(NAME cluster_fault_report COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/fault_report.sh $<TARGET_FILE:hanse_program>)
set_tests_properties(cluster_fault_report PROPERTIES LABELS cluster TIMEOUT 240 SKIP_RETURN_CODE 77)

# With python3. Each says what else it needs, and is skipped without that.
find_program(HANSE_PYTHON3 python3)
foreach(name agents experiments figures guards health histories known_costs large_domains lasting_domains lasting_files links names_as_text nat networks paths private_domains programs readers recipes refusals restrictions sites slurm steps)
  set(more)
  if(name MATCHES "^(networks|lasting_files)$")
    set(more $<TARGET_FILE:other_clock>)
  elseif(name STREQUAL guards)
    set(more $<TARGET_FILE:bank_plugin>)
  elseif(name MATCHES "_domains$")
    set(more ${HANSE_PREVIOUS_PROGRAM})
  endif()
  add_test(NAME cluster_${name}
    COMMAND ${HANSE_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}.py $<TARGET_FILE:hanse_program> ${more})
  set_tests_properties(cluster_${name} PROPERTIES LABELS cluster TIMEOUT 240 SKIP_RETURN_CODE 77)
  if(NOT HANSE_PYTHON3)
    set_tests_properties(cluster_${name} PROPERTIES DISABLED ON)
  endif()
endforeach()

if(HANSE_PYTHON3)
  add_test(NAME sim_shards COMMAND ${HANSE_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/shards.py $<TARGET_FILE:hanse_program>)
  set_tests_properties(sim_shards PROPERTIES LABELS sim TIMEOUT 240)
endif()
hanse_add_plugin(machine_plugin SOURCES machine_plugin.cpp)
target_link_libraries(machine_plugin PRIVATE hanse_build_options)
hanse_compile_quickly(machine_plugin)
set(plugin_of_processors $<TARGET_FILE:machine_plugin>)
foreach(name findings mishaps processors projects shards_on_hosts surroundings)
  add_test(NAME cluster_${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/python/run.sh $<TARGET_FILE:hanse_program> ../${name}.py
    $<TARGET_FILE:hanse_program> ${plugin_of_${name}})
  set_tests_properties(cluster_${name} PROPERTIES LABELS cluster TIMEOUT 600 SKIP_RETURN_CODE 77)
endforeach()
if(HANSE_UNOPTIMISED)
  set_tests_properties(cluster_processors PROPERTIES ENVIRONMENT HANSE_SEEDS=1)
endif()

hanse_add_plugin(teller_plugin SOURCES teller_plugin.cpp)
target_link_libraries(teller_plugin PRIVATE hanse_build_options)
hanse_compile_quickly(teller_plugin)
if(HANSE_PYTHON3)
  add_test(NAME cluster_research COMMAND ${HANSE_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/research.py $<TARGET_FILE:hanse_program>
    $<TARGET_FILE:teller_plugin> $<TARGET_FILE:rumour_plugin>)
  set_tests_properties(cluster_research PROPERTIES LABELS cluster TIMEOUT 1200)
endif()
hanse_add_plugin(chatter_plugin SOURCES chatter_plugin.cpp)
target_link_libraries(chatter_plugin PRIVATE hanse_build_options)
hanse_compile_quickly(chatter_plugin)
if(HANSE_PYTHON3)
  add_test(NAME cluster_fidelity COMMAND ${HANSE_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/fidelity.py $<TARGET_FILE:hanse_program>
    $<TARGET_FILE:chatter_plugin> $<TARGET_FILE:averaging_plugin>)
  set_tests_properties(cluster_fidelity PROPERTIES LABELS cluster TIMEOUT 1200)
endif()
hanse_add_plugin(averager_plugin SOURCES averager_plugin.cpp)
target_link_libraries(averager_plugin PRIVATE hanse_build_options)
hanse_compile_quickly(averager_plugin)
if(HANSE_PYTHON3)
  add_test(NAME cluster_declared_figures COMMAND ${HANSE_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/declared_figures.py
    $<TARGET_FILE:hanse_program> $<TARGET_FILE:averager_plugin>)
  set_tests_properties(cluster_declared_figures PROPERTIES LABELS cluster TIMEOUT 600)
endif()
hanse_add_plugin(control_plugin SOURCES control_plugin.cpp)
target_link_libraries(control_plugin PRIVATE hanse_build_options)
hanse_compile_quickly(control_plugin)
if(HANSE_PYTHON3)
  add_test(NAME cluster_controls COMMAND ${HANSE_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/controls.py $<TARGET_FILE:hanse_program>
    $<TARGET_FILE:control_plugin>)
  add_test(NAME cluster_plots COMMAND ${HANSE_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/plots.py $<TARGET_FILE:hanse_program>)
  set_tests_properties(cluster_controls cluster_plots PROPERTIES LABELS cluster TIMEOUT 600 SKIP_RETURN_CODE 77)
endif()
if(HANSE_PYTHON3 AND NOT HANSE_SANITIZE) # its plug-ins bring their own sanitizer
  add_test(NAME cluster_debugging COMMAND ${HANSE_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/debugging.py $<TARGET_FILE:hanse_program>
    $<TARGET_FILE:teller_plugin> $<TARGET_PROPERTY:teller_plugin,INCLUDE_DIRECTORIES> COMMAND_EXPAND_LISTS)
  set_tests_properties(cluster_debugging PROPERTIES LABELS cluster TIMEOUT 600)
endif()

add_library(odd_disk MODULE odd_disk.cpp)
if(HANSE_PYTHON3)
  set(disks ${HANSE_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/disks.py $<TARGET_FILE:hanse_program> $<TARGET_FILE:odd_disk>)
  add_test(NAME cluster_disks COMMAND ${disks} OddFileSystems)
  add_test(NAME cluster_full_disks COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/python/run.sh $<TARGET_FILE:hanse_program> ../disks.py
    $<TARGET_FILE:hanse_program> $<TARGET_FILE:odd_disk> FullDisks)
  set_tests_properties(cluster_disks cluster_full_disks PROPERTIES LABELS cluster TIMEOUT 400 SKIP_RETURN_CODE 77)
endif()

add_library(crash_at_sync MODULE crash_at_sync.cpp)
add_test(NAME cluster_engine_data COMMAND ${HANSE_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/engine_data.py
  $<TARGET_FILE:hanse_program> $<TARGET_FILE:bank_plugin> $<TARGET_FILE:crash_at_sync>)
hanse_test_needs(cluster_engine_data raft_plugin family_plugin)
add_test(NAME cluster_bank_report COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/bank_report.sh $<TARGET_FILE:hanse_program>)
hanse_test_needs(cluster_bank_report bank_plugin)
set_tests_properties(cluster_engine_data cluster_bank_report PROPERTIES LABELS cluster TIMEOUT 400 SKIP_RETURN_CODE 77)
if(NOT HANSE_PYTHON3)
  set_tests_properties(cluster_engine_data PROPERTIES DISABLED ON)
endif()

if(HANSE_PYTHON3)
  add_test(NAME sim_raft_faults COMMAND ${HANSE_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/raft_faults.py
                                        $<TARGET_FILE:hanse_program> $<TARGET_FILE:raft_plugin>)
  set_tests_properties(sim_raft_faults PROPERTIES LABELS sim TIMEOUT 240)
endif()

# With python3-jsonschema; skipped elsewhere.
add_test(NAME cluster_schema COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/schema.py $<TARGET_FILE:hanse_program>)
set_tests_properties(cluster_schema PROPERTIES LABELS cluster SKIP_RETURN_CODE 77)

add_test(NAME cluster_overlay
  COMMAND hanse_program cluster run ${PROJECT_SOURCE_DIR}/apps/scenarios/topics.json)
set_tests_properties(cluster_overlay PROPERTIES LABELS cluster TIMEOUT 240)

# Every runner with namespaces removes those of killed runners, which cluster_namespaces counts.
set_tests_properties(cluster_namespaces cluster_fault_report cluster_known_costs cluster_outage_steps cluster_programs
  PROPERTIES RESOURCE_LOCK namespaces)

# These take longest, so they begin early.
set_tests_properties(cluster_fault_report cluster_namespaces cluster_domains cluster_hosts PROPERTIES COST 70)
