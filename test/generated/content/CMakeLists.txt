# Generated lives of stored files on nodes without any option, in the simulator.
hanse_generator(generated_content SOURCES generator.cpp)
add_test(NAME generated_content COMMAND generated_content $<IF:${HANSE_UNOPTIMISED},6,40> 1)
set_tests_properties(generated_content PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
if(HANSE_NEW_SEEDS) # a tenth as many as the simulator's scenarios, because each takes longer
  math(EXPR new_seeds "(${HANSE_NEW_SEEDS} + 9) / 10")
  add_test(NAME generated_content_new_seeds COMMAND generated_content ${new_seeds} ${HANSE_FIRST_SEED})
  set_tests_properties(generated_content_new_seeds PROPERTIES LABELS sim TIMEOUT 1800)
endif()
