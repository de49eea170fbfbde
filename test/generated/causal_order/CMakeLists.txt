# Generated errands that check causal order, in the simulator.
add_executable(order generator.cpp)
target_include_directories(order PRIVATE ${PROJECT_SOURCE_DIR}/test)
target_link_libraries(order PRIVATE hanse::test hanse_build_options)
hanse_compile_quickly(order)
add_test(NAME sim_order COMMAND order $<IF:${HANSE_UNOPTIMISED},30,200> 1)
set_tests_properties(sim_order PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
add_test(NAME sim_order_2229 COMMAND order 1 2229) # an unreliable message passes a durable engine's cause on
set_tests_properties(sim_order_2229 PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
add_test(NAME sim_order_5455203601836 COMMAND order 1 5455203601836) # two lives of a plain engine have no order
set_tests_properties(sim_order_5455203601836 PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
if(HANSE_NEW_SEEDS)
  add_test(NAME sim_order_new_seeds COMMAND order ${HANSE_NEW_SEEDS} ${HANSE_FIRST_SEED})
  set_tests_properties(sim_order_new_seeds PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
endif()
