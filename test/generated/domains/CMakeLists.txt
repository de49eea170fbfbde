# Generated years of a domain, in the simulator.
hanse_generator(generated_domains SOURCES club.cpp generator.cpp)
add_test(NAME generated_domains COMMAND generated_domains $<IF:${HANSE_UNOPTIMISED},10,40> 1)
set_tests_properties(generated_domains PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S} COST 30)
foreach(replay IN ITEMS
    26:1,3,13,19,20,22,23,24 # a new introducer has only the rotated key, and the members only the first
    7700136:1,2,3,4,7,9 # a new introducer cannot get the archive of the last checkpoint
    20340:4,5,6,7 # a summary of the values has waited for an introducer that was down
    701395:1,2,3,4,5,6,7,8,10,11,12,13,14,15,17,18,20,21 # the only holder of a file does not know a newcomer yet
    50398:1,3,4,5,6,7,8,9,10,11,13,16,17,19 # a newcomer is first pointed to an archive that nobody has
    1798917740150:1,2,3,4,5,6,7,8,11,12,13 # a new introducer admits a member whose promotion it does not know yet
    1798979000332:13,14,15,17,18 # members still download an archive when the quiet time begins
    1798993590747:2,3 # after a split, one member still lacks a value that has lost
    1798993591159:14,16,18 # during a succession, a member erases a value that has got a new date
    1798993591536:1,5,9,10,11,13,14,15 # a get begins after a sleep, before the holder is linked again
    1798993591648:2,14,16,18 # a member leaves before it has heard of its promotion
    1799041866219:1,2,5,8,9,10,16,19 # an introducer loses its disk, and only an archive admits the one member that is left
    1799200409:1,2,3,4,5,6,7,8,9 # a new introducer gets the history from a member that has missed its own expulsion
    1799200617:1,4,5,7,12,14,15,18,20 # a member makes two checkpoints, and between them an archive supersedes an erasure
    1799201617:1,2,3,4,7,10,11,12,15,16,17,18,19 # the two newest archives are lost, and a newcomer gets the third
    1799601773:1,11,12,18,19,21,22,23,24,25,26,27 # newcomers wait for a replaced archive while the holders of the newest go
    9100025:15,22,23,25,26,27 # a member misses a new introducer and a succession, and all have left the predecessor
    9100030:1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17,18,19,20,21,22,23,24 # a member misses a succession, and returns to an introducer that was never in the predecessor
    20348:1,5,7,12) # a member that is cut off during a succession erases a value of the old form
  string(REGEX REPLACE ":.*" "" seed ${replay})
  add_test(NAME generated_domains_seed_${seed} COMMAND generated_domains)
  set_tests_properties(generated_domains_seed_${seed} PROPERTIES LABELS sim ENVIRONMENT HANSE_SEED=${replay})
endforeach()
# The whole seed of that promotion also expels the old introducer at once.
add_test(NAME generated_domains_quick_expulsion COMMAND generated_domains 1 1798917740150)
set_tests_properties(generated_domains_quick_expulsion PROPERTIES LABELS sim)
# A new introducer admits a member whose low rank a successor has inherited.
add_test(NAME generated_domains_inherited_demotion COMMAND generated_domains 1 9100047)
set_tests_properties(generated_domains_inherited_demotion PROPERTIES LABELS sim)
if(HANSE_NEW_SEEDS) # a tenth as many as the simulator's scenarios, because each takes longer
  math(EXPR new_seeds "(${HANSE_NEW_SEEDS} + 9) / 10")
  add_test(NAME generated_domains_new_seeds COMMAND generated_domains ${new_seeds} ${HANSE_FIRST_SEED})
  set_tests_properties(generated_domains_new_seeds PROPERTIES LABELS sim TIMEOUT 1800 COST 30)
endif()
