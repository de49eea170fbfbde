# Generated backups and restores, in the simulator.
hanse_generator(generated_restores SOURCES generator.cpp)
add_test(NAME generated_restores COMMAND generated_restores $<IF:${HANSE_UNOPTIMISED},15,100> 1)
set_tests_properties(generated_restores PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S} COST 30)
foreach(seed IN ITEMS
    30 # a debit is withdrawn at the restored bank, and the branch has a copy of it
    40 # the branch has offered all its keys after the backup
    55 # the ids of the backup are ahead of the clock, and a restart has used them
    74 # the backup has no object yet
    120 # the restored bank has forgotten what it has answered to a claim, or gets the claim behind a message
    233 # two restores of one backup have adverts of the same version
    314 # the numbers of an earlier restore of the same backup were ahead
    403 # a debit from the backup is withdrawn while the branch, which has a copy of it, is cut off
    50092 51203 # the old machine has passed on a debit that is withdrawn at the restored one
    51281 # both machines pass on a debit, which is then withdrawn
    700913 # a withdrawal waits behind its debit
    1798993590703 # a restored bank confirms a claim, and is restored again
    1799041866432 # the peers get the ticket of a second restore before they can tell it of the first
    491) # an object is claimed while its withdrawn debit is in doubt
  add_test(NAME generated_restores_seed_${seed} COMMAND generated_restores 1 ${seed})
  set_tests_properties(generated_restores_seed_${seed} PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
endforeach()
if(HANSE_NEW_SEEDS) # a tenth as many as the simulator's scenarios, because each takes longer
  math(EXPR new_seeds "(${HANSE_NEW_SEEDS} + 9) / 10")
  add_test(NAME generated_restores_new_seeds COMMAND generated_restores ${new_seeds} ${HANSE_FIRST_SEED})
  set_tests_properties(generated_restores_new_seeds PROPERTIES LABELS sim TIMEOUT 1800 COST 30)
endif()

find_program(HANSE_PYTHON3 python3)
if(HANSE_PYTHON3 AND TARGET hanse_program)
  add_test(NAME sim_restore_fault COMMAND ${HANSE_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/scenarios.py
                                          $<TARGET_FILE:hanse_program> $<TARGET_FILE:bank_plugin>)
  set_tests_properties(sim_restore_fault PROPERTIES LABELS sim TIMEOUT 240)
endif()
