# Generated workflows of durable objects: in the simulator, in both languages, and with real processes.
hanse_generator(generated_workflows SOURCES generator.cpp)
add_test(NAME generated_workflows COMMAND generated_workflows $<IF:${HANSE_UNOPTIMISED},20,40> 1)
add_test(NAME generated_workflows_quick_changes COMMAND generated_workflows 1 1798831979559) # one spread follows another at once
add_test(NAME generated_workflows_kept_notice COMMAND generated_workflows 1 700296) # a notice waits behind its question
set_tests_properties(generated_workflows generated_workflows_quick_changes generated_workflows_kept_notice
  PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
set(run_python ${PROJECT_SOURCE_DIR}/test/cluster/python/run.sh $<TARGET_FILE:hanse_program>)
add_test(NAME generated_workflows_python COMMAND ${run_python} ../../generated/workflows/simulated.py 8 1)
set_tests_properties(generated_workflows_python PROPERTIES LABELS sim TIMEOUT 800 SKIP_RETURN_CODE 77)
# Together, these two seeds draw each feature of the operator.
add_test(NAME generated_workflows_processes COMMAND ${run_python} ../../generated/workflows/processes.py 2 70)
set_tests_properties(generated_workflows_processes PROPERTIES LABELS cluster TIMEOUT 800 SKIP_RETURN_CODE 77)
# A message that exceeds a tiny table must leave although a dead node holds a part of that table.
add_test(NAME generated_workflows_beside_dead_node COMMAND generated_workflows 1)
set_tests_properties(generated_workflows_beside_dead_node PROPERTIES LABELS sim ENVIRONMENT HANSE_SEED=1798917740311:1,5,6,7,9)
# A request that was passed on to an engine at its quota must not hold up the requests of other callers.
add_test(NAME generated_workflows_behind_full_sibling COMMAND generated_workflows 1)
set_tests_properties(generated_workflows_behind_full_sibling PROPERTIES LABELS sim
  ENVIRONMENT HANSE_SEED=1798917741065:2,3,4,7,8,9,11,13)
# A key stays after its old engine has passed a message on. The sender's next message must not overtake that one.
add_test(NAME generated_workflows_key_stays_after_all COMMAND generated_workflows 1)
set_tests_properties(generated_workflows_key_stays_after_all PROPERTIES LABELS sim ENVIRONMENT HANSE_SEED=1798917740733:1,2)
# Turns that only refuse expired requests fill a commit. The engine must go on afterwards.
add_test(NAME generated_workflows_full_commit COMMAND generated_workflows 1)
set_tests_properties(generated_workflows_full_commit PROPERTIES LABELS sim ENVIRONMENT HANSE_SEED=1798917741909:1,3)
# A hall at its quota rejects a question whose answer the desk no longer waits for.
add_test(NAME generated_workflows_full_hall COMMAND generated_workflows 1 1799436130298)
set_tests_properties(generated_workflows_full_hall PROPERTIES LABELS sim)
# A question to an engine that does not exist outlasts its conversation, because the router has had no place for it.
add_test(NAME generated_workflows_late_ghost COMMAND generated_workflows 1 1799436131920)
set_tests_properties(generated_workflows_late_ghost PROPERTIES LABELS sim)
# The notes from the time of a partition still fill the desk's outbox when all conversations have ended.
add_test(NAME generated_workflows_late_notes COMMAND generated_workflows 1 1799462115539)
set_tests_properties(generated_workflows_late_notes PROPERTIES LABELS sim)
# Calls to engines that do not exist fill the desk's outbox, so nobody holds the seat that impatient callers ask for.
add_test(NAME generated_workflows_free_seat COMMAND generated_workflows 1 1799026001793)
set_tests_properties(generated_workflows_free_seat PROPERTIES LABELS sim)
# After a crash, the recalls of such calls hold every place of the outbox. A visit goes on when an operator drops them.
add_test(NAME generated_workflows_outbox_of_recalls COMMAND generated_workflows 1 1799066349705)
set_tests_properties(generated_workflows_outbox_of_recalls PROPERTIES LABELS sim)
# A stranger's request causes a call that exceeds its share of the empty outbox. The answer must fit, too.
add_test(NAME generated_workflows_answer_beside_large_call COMMAND ${run_python} ../../generated/workflows/simulated.py 1 1798993590007)
set_tests_properties(generated_workflows_answer_beside_large_call PROPERTIES LABELS sim SKIP_RETURN_CODE 77)
