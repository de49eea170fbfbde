# The generated test of what outsiders can do and learn. Its host is the program's node, for the client socket's commands.
if(NOT TARGET hanse_runtime)
  return()
endif()
hanse_generator(generated_access_control SOURCES engine.cpp checker.cpp generator.cpp outsider.cpp plan.cpp town.cpp USES hanse_runtime nlohmann_json::nlohmann_json)
set_source_files_properties(engine.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON) # it takes as long as all others
add_test(NAME generated_access_control COMMAND generated_access_control $<IF:${HANSE_UNOPTIMISED},25,50> 1)
add_test(NAME generated_access_control_harmless COMMAND generated_access_control --harmless 8 1)
add_test(NAME generated_access_control_unused_handles COMMAND generated_access_control 1 15815117379097) # a chain of replies makes a handle at each hop
add_test(NAME generated_access_control_after_sleep COMMAND generated_access_control 1 1799154943127) # reliable calls wait for new ids
set_tests_properties(generated_access_control generated_access_control_harmless generated_access_control_unused_handles
  generated_access_control_after_sleep PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})

# With real processes, python3-msgpack and python3-cryptography; skipped elsewhere.
add_test(NAME generated_access_control_processes COMMAND ${PROJECT_SOURCE_DIR}/test/cluster/python/run.sh $<TARGET_FILE:hanse_program>
  ../../generated/access_control/programs_test.py)
add_test(NAME generated_access_control_defaults COMMAND ${PROJECT_SOURCE_DIR}/test/cluster/python/run.sh $<TARGET_FILE:hanse_program>
  ../../generated/access_control/defaults_test.py)
add_test(NAME generated_access_control_changes COMMAND ${PROJECT_SOURCE_DIR}/test/cluster/python/run.sh $<TARGET_FILE:hanse_program>
  ../../generated/access_control/changes_test.py)
set_tests_properties(generated_access_control_processes generated_access_control_defaults generated_access_control_changes
  PROPERTIES LABELS cluster TIMEOUT 400 SKIP_RETURN_CODE 77)

if(HANSE_NEW_SEEDS) # a tenth as many as the simulator's scenarios, because each takes longer
  math(EXPR new_seeds "(${HANSE_NEW_SEEDS} + 9) / 10")
  add_test(NAME generated_access_control_new_seeds COMMAND generated_access_control ${new_seeds} ${HANSE_FIRST_SEED})
  set_tests_properties(generated_access_control_new_seeds PROPERTIES LABELS sim TIMEOUT 1800 COST 60)
endif()
