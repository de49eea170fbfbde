# The swarm test of durable engines.
add_executable(swarm bank.cpp features.cpp judge.cpp main.cpp)
target_include_directories(swarm PRIVATE ${PROJECT_SOURCE_DIR}/test)
target_link_libraries(swarm PRIVATE hanse::test hanse_build_options)
hanse_compile_quickly(swarm)
# The feature dead_peers breaks a promise: callers inherit an engine's dependencies on dead receivers. `swarm 1 5` shows it.
add_test(NAME sim_swarm COMMAND swarm 100 1 dead_peers)
set_tests_properties(sim_swarm PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S} COST 60)
