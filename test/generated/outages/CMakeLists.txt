# Generated outages, after which each backlog must go away under load.
add_executable(recovery generator.cpp)
target_include_directories(recovery PRIVATE ${PROJECT_SOURCE_DIR}/test)
target_link_libraries(recovery PRIVATE hanse::test hanse_build_options)
hanse_compile_quickly(recovery)
add_test(NAME sim_recovery COMMAND recovery $<IF:${HANSE_UNOPTIMISED},3,20> 1)
set_tests_properties(sim_recovery PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
add_test(NAME sim_recovery_39 COMMAND recovery 1 39) # messages that expire one by one must not put off a retry
set_tests_properties(sim_recovery_39 PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
if(HANSE_NEW_SEEDS)
  math(EXPR outages "(${HANSE_NEW_SEEDS} + 9) / 10") # a seed sends thousands of messages
  add_test(NAME sim_recovery_new_seeds COMMAND recovery ${outages} ${HANSE_FIRST_SEED})
  set_tests_properties(sim_recovery_new_seeds PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
endif()
