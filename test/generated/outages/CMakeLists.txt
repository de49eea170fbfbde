# Generated outages, after which each backlog must go away under load.
hanse_generator(generated_outages SOURCES generator.cpp)
add_test(NAME generated_outages COMMAND generated_outages $<IF:${HANSE_UNOPTIMISED},3,20> 1)
set_tests_properties(generated_outages PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
add_test(NAME generated_outages_seed_39 COMMAND generated_outages 1 39) # messages that expire one by one must not put off a retry
set_tests_properties(generated_outages_seed_39 PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
if(HANSE_NEW_SEEDS)
  math(EXPR outages "(${HANSE_NEW_SEEDS} + 9) / 10") # a seed sends thousands of messages
  add_test(NAME generated_outages_new_seeds COMMAND generated_outages ${outages} ${HANSE_FIRST_SEED})
  set_tests_properties(generated_outages_new_seeds PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
endif()
add_test(NAME generated_outages_clean COMMAND generated_outages --clean $<IF:${HANSE_UNOPTIMISED},1,5> 1)
set_tests_properties(generated_outages_clean PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
if(HANSE_NEW_SEEDS)
  add_test(NAME generated_outages_clean_new_seeds COMMAND generated_outages --clean ${outages} ${HANSE_FIRST_SEED})
  set_tests_properties(generated_outages_clean_new_seeds PROPERTIES LABELS sim TIMEOUT 1800)
endif()
