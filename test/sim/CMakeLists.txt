hanse_sources(sources ${CMAKE_CURRENT_SOURCE_DIR})
hanse_add_suites(sources consensus search)
set(overlay_sources ${sources})
list(FILTER overlay_sources INCLUDE REGEX "overlay")
list(REMOVE_ITEM sources ${overlay_sources})
hanse_test(sim_test LABEL sim USES hanse::sim hanse::domains SOURCES ${sources})
hanse_test(overlay_sim_test LABEL sim OPTIMISED USES hanse::sim_core SOURCES ${overlay_sources})
hanse_vectors_test(linearizability_vectors sim_test "the checker agrees with the public verdicts*" sim)

# All attacks at once. The counters show that they arrive: invented versions and nodes, silent connections, invented destinations and events.
add_test(NAME sim_attacks COMMAND hanse_program sim run ${PROJECT_SOURCE_DIR}/apps/scenarios/attacks.json --seed 1)
set_tests_properties(sim_attacks PROPERTIES LABELS sim TIMEOUT 600 PASS_REGULAR_EXPRESSION
  "every invariant held.*drop.clock_skew.*drop.not_hosted.*drop.table_full.*drop.wrong_recipient.* events_delivered +[1-9]")

add_test(NAME sim_many_engines COMMAND hanse_program sim run ${CMAKE_CURRENT_SOURCE_DIR}/many_engines.json)
set_tests_properties(sim_many_engines PROPERTIES LABELS sim TIMEOUT 600)

add_test(NAME sim_nat COMMAND hanse_program sim run ${PROJECT_SOURCE_DIR}/apps/scenarios/nat.json)
set_tests_properties(sim_nat PROPERTIES LABELS sim TIMEOUT 120)

# Random scenarios with new seeds. A failure names its seed and the command that repeats it.
if(HANSE_NEW_SEEDS)
  add_test(NAME sim_new_seeds
    COMMAND hanse_program sim soak --seeds ${HANSE_NEW_SEEDS} --from-seed ${HANSE_FIRST_SEED}
            --failures ${CMAKE_CURRENT_BINARY_DIR})
  set_tests_properties(sim_new_seeds PROPERTIES LABELS sim TIMEOUT 1800 COST 300)
endif()

foreach(seed IN ITEMS
    1013108 # a request finds no room while it waits for the replay mark, and the network repeats it
    1012340 # the same, with a crash in between
    1013231 # a node has evicted the advert of an introducer, and a ticket brings an older one
    1008209) # a node publishes before its subscriber has joined, and another node skips that event
  add_test(NAME sim_seed_${seed} COMMAND hanse_program sim soak --seeds 1 --from-seed ${seed} --failures ${CMAKE_CURRENT_BINARY_DIR})
  set_tests_properties(sim_seed_${seed} PROPERTIES LABELS sim TIMEOUT 600)
endforeach()

# A soak also takes seeds that are too large for a scenario file.
add_test(NAME sim_large_seeds
  COMMAND hanse_program sim soak --seeds 2 --from-seed 18446744073709551600 --failures ${CMAKE_CURRENT_BINARY_DIR})
set_tests_properties(sim_large_seeds PROPERTIES LABELS sim TIMEOUT 120)
