# Generated lives of kept topics: in the simulator, and with real processes.
add_executable(lives fleet.cpp judge.cpp main.cpp)
target_include_directories(lives PRIVATE ${PROJECT_SOURCE_DIR}/test)
target_link_libraries(lives PRIVATE hanse::test hanse_build_options)
hanse_compile_quickly(lives)
add_test(NAME sim_lives COMMAND lives 40 1)
set_tests_properties(sim_lives PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S} COST 30)
if(HANSE_NEW_SEEDS) # a tenth as many as the simulator's scenarios, because each takes longer
  math(EXPR new_seeds "(${HANSE_NEW_SEEDS} + 9) / 10")
  add_test(NAME sim_lives_new_seeds COMMAND lives ${new_seeds} ${HANSE_FIRST_SEED})
  set_tests_properties(sim_lives_new_seeds PROPERTIES LABELS sim TIMEOUT 1800 COST 30)
endif()
