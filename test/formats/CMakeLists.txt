hanse_test(formats_test LABEL unit USES hanse::domains hanse::transport nlohmann_json::nlohmann_json)

# With python3-msgpack and python3-cryptography; skipped elsewhere.
find_program(HANSE_PYTHON3 python3)
if(HANSE_BUILD_PROGRAM AND HANSE_PYTHON3)
  add_test(NAME wire_peer COMMAND ${HANSE_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/wire_peer_test.py $<TARGET_FILE:hanse_program>)
  set_tests_properties(wire_peer PROPERTIES LABELS cluster TIMEOUT 240 SKIP_RETURN_CODE 77)
endif()
