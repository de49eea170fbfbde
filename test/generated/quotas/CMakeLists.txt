# Generated floods of a node with tiny tables, beside which an honest node must get its work done.
add_executable(shares generator.cpp)
target_include_directories(shares PRIVATE ${PROJECT_SOURCE_DIR}/test)
target_link_libraries(shares PRIVATE hanse::test hanse_build_options)
hanse_compile_quickly(shares)
add_test(NAME sim_shares COMMAND shares 60 1)
add_test(NAME sim_shares_last_place COMMAND shares 1 700134) # the honest node has one place, and needs a second
set_tests_properties(sim_shares sim_shares_last_place PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
