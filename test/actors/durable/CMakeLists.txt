hanse_test(durable_test LABEL unit USES hanse::actors hanse::test)

# With real processes. test/cluster/engine_data.py finds the plug-in beside the bank's.
hanse_add_plugin(family_plugin SOURCES ../../cluster/family_plugin.cpp)
target_link_libraries(family_plugin PRIVATE hanse_build_options)
set_target_properties(family_plugin PROPERTIES OUTPUT_NAME family LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
hanse_compile_quickly(family_plugin)
find_program(HANSE_PYTHON3 python3)
if(HANSE_PYTHON3)
  add_test(NAME cluster_bank_restores COMMAND ${HANSE_PYTHON3} -B ${PROJECT_SOURCE_DIR}/test/cluster/bank_restores.py
    $<TARGET_FILE:hanse_program> $<TARGET_FILE:bank_plugin>)
  set_tests_properties(cluster_bank_restores PROPERTIES LABELS cluster TIMEOUT 400)
endif()
