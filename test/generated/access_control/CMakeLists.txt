# The generated test of what outsiders can do and learn. Its host is the program's node, for the client socket's commands.
if(NOT TARGET hanse_runtime)
  return()
endif()
add_executable(outsiders engine.cpp checker.cpp generator.cpp outsider.cpp plan.cpp town.cpp)
target_include_directories(outsiders PRIVATE ${PROJECT_SOURCE_DIR}/test)
target_link_libraries(outsiders PRIVATE hanse_runtime nlohmann_json::nlohmann_json hanse_build_options)
set_source_files_properties(engine.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON) # it takes as long as all others
hanse_compile_quickly(outsiders)
add_test(NAME sim_outsiders COMMAND outsiders 50 1)
add_test(NAME sim_outsiders_harmless COMMAND outsiders --harmless 8 1)
add_test(NAME sim_outsiders_unused_handles COMMAND outsiders 1 15815117379097) # a chain of replies makes a handle at each hop
set_tests_properties(sim_outsiders sim_outsiders_harmless sim_outsiders_unused_handles
  PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})

# With real processes, python3-msgpack and python3-cryptography; skipped elsewhere.
add_test(NAME cluster_outsiders COMMAND ${PROJECT_SOURCE_DIR}/test/cluster/python/run.sh $<TARGET_FILE:hanse_program>
  ../../generated/access_control/programs_test.py)
set_tests_properties(cluster_outsiders PROPERTIES LABELS cluster TIMEOUT 400 SKIP_RETURN_CODE 77)

if(HANSE_NEW_SEEDS) # a tenth as many as the simulator's scenarios, because each takes longer
  math(EXPR new_seeds "(${HANSE_NEW_SEEDS} + 9) / 10")
  add_test(NAME sim_outsiders_new_seeds COMMAND outsiders ${new_seeds} ${HANSE_FIRST_SEED})
  set_tests_properties(sim_outsiders_new_seeds PROPERTIES LABELS sim TIMEOUT 1800 COST 60)
endif()
