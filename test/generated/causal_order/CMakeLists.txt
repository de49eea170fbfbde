# Generated errands that check causal order, in the simulator.
hanse_generator(generated_causal_order SOURCES generator.cpp)
add_test(NAME generated_causal_order COMMAND generated_causal_order $<IF:${HANSE_UNOPTIMISED},30,200> 1)
set_tests_properties(generated_causal_order PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
add_test(NAME generated_causal_order_seed_2229 COMMAND generated_causal_order 1 2229) # an unreliable message passes a durable engine's cause on
set_tests_properties(generated_causal_order_seed_2229 PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
add_test(NAME generated_causal_order_seed_5455203601836 COMMAND generated_causal_order 1 5455203601836) # two incarnations of a plain engine have no order
set_tests_properties(generated_causal_order_seed_5455203601836 PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
if(HANSE_NEW_SEEDS)
  add_test(NAME generated_causal_order_new_seeds COMMAND generated_causal_order ${HANSE_NEW_SEEDS} ${HANSE_FIRST_SEED})
  set_tests_properties(generated_causal_order_new_seeds PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
endif()
add_test(NAME generated_causal_order_clean COMMAND generated_causal_order --clean $<IF:${HANSE_UNOPTIMISED},10,50> 1)
set_tests_properties(generated_causal_order_clean PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
if(HANSE_NEW_SEEDS)
  add_test(NAME generated_causal_order_clean_new_seeds COMMAND generated_causal_order --clean ${HANSE_NEW_SEEDS} ${HANSE_FIRST_SEED})
  set_tests_properties(generated_causal_order_clean_new_seeds PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
endif()
