# Generated calls to engines, groups and domains, which must go where a small model and `why` say, and services under load.
hanse_generator(generated_routing SOURCES generator.cpp)
add_test(NAME generated_routing COMMAND generated_routing $<IF:${HANSE_UNOPTIMISED},8,50> 1)
set_tests_properties(generated_routing PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
add_test(NAME generated_routing_once_slow COMMAND generated_routing 1 12620221975823)
set_tests_properties(generated_routing_once_slow PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
if(HANSE_NEW_SEEDS)
  add_test(NAME generated_routing_new_seeds COMMAND generated_routing ${HANSE_NEW_SEEDS} ${HANSE_FIRST_SEED})
  set_tests_properties(generated_routing_new_seeds PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
endif()
# A member that was paused in one episode gets its trial call in the next.
add_test(NAME generated_routing_earlier_pause COMMAND generated_routing 1 15225253270837)
set_tests_properties(generated_routing_earlier_pause PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
