add_test(NAME generated_interfaces COMMAND ${PROJECT_SOURCE_DIR}/test/cluster/python/run.sh $<TARGET_FILE:hanse_program>
  ../../generated/interfaces/fits_test.py)
set_tests_properties(generated_interfaces PROPERTIES LABELS cluster TIMEOUT 800 SKIP_RETURN_CODE 77)
