# Remote handles beside CAF's own. registration.cpp must not see Hanse's headers, as in a program that existed before.
set_source_files_properties(registration.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
hanse_test(handles_test LABEL unit USES hanse::actors hanse::test
  SOURCES delivery_test.cpp differential_test.cpp gate_test.cpp identity_test.cpp losses_test.cpp registration.cpp values_test.cpp
    lone_steps_test.cpp signatures_test.cpp)
set_tests_properties(handles_test PROPERTIES COST 50)
hanse_test(sessions_test LABEL sim USES hanse::actors hanse::test SOURCES homes_test.cpp load_test.cpp routes_test.cpp session_test.cpp slow_lines_test.cpp)
if(TARGET CAF::io)
  hanse_test(middleman_test LABEL sim USES hanse::actors hanse::test CAF::io SOURCES middleman_test.cpp registration.cpp)
else()
  add_test(NAME middleman_test COMMAND sh -c "echo 'skipped: it needs scripts/bootstrap --caf-io'; exit 77")
  set_tests_properties(middleman_test PROPERTIES LABELS sim SKIP_RETURN_CODE 77)
endif()

add_executable(by_address by_address.cpp)
target_link_libraries(by_address PRIVATE hanse::actors hanse_build_options)
hanse_compile_quickly(by_address)
add_test(NAME handles_processes COMMAND ${PROJECT_SOURCE_DIR}/test/cluster/python/run.sh $<TARGET_FILE:hanse_program>
  ../../actors/handles/processes.py $<TARGET_FILE:hanse_program> $<TARGET_FILE:by_address>)
set_tests_properties(handles_processes PROPERTIES LABELS cluster TIMEOUT 240 SKIP_RETURN_CODE 77)

if(NOT HANSE_TYPE_ID_START)
  add_executable(clashing_ids clashing_ids.cpp)
  target_link_libraries(clashing_ids PRIVATE hanse::actors hanse_build_options)
  target_compile_options(clashing_ids PRIVATE -O0)
  add_test(NAME handles_clashing_ids COMMAND sh -c "\"$0\" 2>&1 | grep own_atom" $<TARGET_FILE:clashing_ids>)
  add_test(NAME handles_clashing_ids_remedy
    COMMAND sh -c "\"$0\" first 2>&1 | grep 'own_atom.*HANSE_TYPE_ID_START'" $<TARGET_FILE:clashing_ids>)
  set_tests_properties(handles_clashing_ids handles_clashing_ids_remedy PROPERTIES LABELS unit)
endif()

add_executable(caf_main_program caf_main.cpp)
target_link_libraries(caf_main_program PRIVATE hanse::actors hanse_build_options)
hanse_compile_quickly(caf_main_program)
add_test(NAME handles_caf_main COMMAND caf_main_program --hanse.name=shop "--hanse.listen=[\"tls://127.0.0.1:0\"]")
set_tests_properties(handles_caf_main PROPERTIES LABELS cluster TIMEOUT 120 PASS_REGULAR_EXPRESSION "shop answers 42")
add_test(NAME handles_caf_1 COMMAND caf_main_program --style-of-caf-1 "--hanse.listen=[\"tls://127.0.0.1:0\"]")
set_tests_properties(handles_caf_1 PROPERTIES LABELS cluster TIMEOUT 120 SKIP_RETURN_CODE 77)

add_executable(caf_1_service caf_1_service.cpp)
target_link_libraries(caf_1_service PRIVATE hanse::actors hanse_build_options)
hanse_compile_quickly(caf_1_service)
add_test(NAME handles_caf_1_service COMMAND caf_1_service)
set_tests_properties(handles_caf_1_service PROPERTIES LABELS cluster TIMEOUT 120 SKIP_RETURN_CODE 77)

add_executable(farm farm.cpp)
target_link_libraries(farm PRIVATE hanse::actors hanse_build_options $<TARGET_NAME_IF_EXISTS:CAF::io>)
target_compile_definitions(farm PRIVATE $<$<TARGET_EXISTS:CAF::io>:FARM_HAS_MIDDLEMAN>)
hanse_compile_quickly(farm)
add_test(NAME handles_farm COMMAND ${PROJECT_SOURCE_DIR}/test/cluster/python/run.sh $<TARGET_FILE:hanse_program>
  ../../actors/handles/farm.py $<TARGET_FILE:hanse_program> $<TARGET_FILE:farm>)
set_tests_properties(handles_farm PROPERTIES LABELS cluster TIMEOUT 300 SKIP_RETURN_CODE 77)
add_test(NAME handles_differential COMMAND ${PROJECT_SOURCE_DIR}/test/cluster/python/run.sh $<TARGET_FILE:hanse_program>
  ../../actors/handles/differential.py $<TARGET_FILE:hanse_program> $<TARGET_FILE:farm>)
set_tests_properties(handles_differential PROPERTIES LABELS cluster TIMEOUT ${HANSE_TEST_TIMEOUT_S} SKIP_RETURN_CODE 77)

add_executable(harbour harbour.cpp)
target_link_libraries(harbour PRIVATE hanse::actors hanse_build_options)
hanse_compile_quickly(harbour)
add_test(NAME handles_harbour COMMAND ${PROJECT_SOURCE_DIR}/test/cluster/python/run.sh $<TARGET_FILE:hanse_program>
  ../../actors/handles/harbour.py $<TARGET_FILE:hanse_program> $<TARGET_FILE:harbour>)
set_tests_properties(handles_harbour PROPERTIES LABELS cluster TIMEOUT 600 SKIP_RETURN_CODE 77)
