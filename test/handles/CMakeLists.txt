# Remote handles beside CAF's own. registration.cpp must not see Hanse's headers, as in a program that existed before.
set_source_files_properties(registration.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
hanse_test(handles_test LABEL unit USES hanse::actors hanse::test
  SOURCES delivery_test.cpp differential_test.cpp gate_test.cpp identity_test.cpp registration.cpp values_test.cpp)
set_tests_properties(handles_test PROPERTIES COST 50)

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
