# The swarm test of durable engines.
add_executable(swarm bank.cpp features.cpp judge.cpp main.cpp)
target_include_directories(swarm PRIVATE ${PROJECT_SOURCE_DIR}/test)
target_link_libraries(swarm PRIVATE hanse::test hanse_build_options)
hanse_compile_quickly(swarm)
add_test(NAME sim_swarm COMMAND swarm 30 1)
set_tests_properties(sim_swarm PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S} COST 60)
add_test(NAME sim_swarm_refused_pieces COMMAND swarm 1 2806968941345) # a node has no room for the pieces of its own message
set_tests_properties(sim_swarm_refused_pieces PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
if(HANSE_NEW_SEEDS) # a tenth as many as the simulator's scenarios, because each takes longer
  math(EXPR new_seeds "(${HANSE_NEW_SEEDS} + 9) / 10")
  add_test(NAME sim_swarm_new_seeds COMMAND swarm ${new_seeds} ${HANSE_FIRST_SEED})
  set_tests_properties(sim_swarm_new_seeds PROPERTIES LABELS sim TIMEOUT 1800 COST 60)
endif()
