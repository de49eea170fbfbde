# Generated payments between durable engines, under a subset of the features and faults.
hanse_generator(generated_durable_engines SOURCES bank.cpp features.cpp checker.cpp generator.cpp)
add_test(NAME generated_durable_engines COMMAND generated_durable_engines $<IF:${HANSE_UNOPTIMISED},15,30> 1)
set_tests_properties(generated_durable_engines PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S} COST 60)
foreach(seed IN ITEMS
    2806968941345 # a node has no room for the pieces of its own message
    5067216020707 # a stale copy begins a later epoch of a stream
    1007915 # the answer to a piece waits for the lease of ids
    1012403 # so does its refusal
    1015110 # dead peers use up their streams, beside two accounts on one node
    1009428) # a piece finds no room while it waits for the replay mark
  add_test(NAME generated_durable_engines_seed_${seed} COMMAND generated_durable_engines 1 ${seed})
  set_tests_properties(generated_durable_engines_seed_${seed} PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
endforeach()
if(HANSE_NEW_SEEDS) # a tenth as many as the simulator's scenarios, because each takes longer
  math(EXPR new_seeds "(${HANSE_NEW_SEEDS} + 9) / 10")
  add_test(NAME generated_durable_engines_new_seeds COMMAND generated_durable_engines ${new_seeds} ${HANSE_FIRST_SEED})
  set_tests_properties(generated_durable_engines_new_seeds PROPERTIES LABELS sim TIMEOUT 1800 COST 60)
endif()
add_test(NAME generated_durable_engines_clean COMMAND generated_durable_engines --clean $<IF:${HANSE_UNOPTIMISED},5,15> 1)
set_tests_properties(generated_durable_engines_clean PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
if(HANSE_NEW_SEEDS)
  add_test(NAME generated_durable_engines_clean_new_seeds COMMAND generated_durable_engines --clean ${new_seeds} ${HANSE_FIRST_SEED})
  set_tests_properties(generated_durable_engines_clean_new_seeds PROPERTIES LABELS sim TIMEOUT 1800)
endif()
