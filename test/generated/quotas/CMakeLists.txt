# Generated floods of a node with tiny tables, beside which an honest node must get its work done.
hanse_generator(generated_quotas SOURCES generator.cpp)
add_test(NAME generated_quotas COMMAND generated_quotas $<IF:${HANSE_UNOPTIMISED},40,80> 1)
add_test(NAME generated_quotas_last_place COMMAND generated_quotas 1 700134) # the honest node has one place, and needs a second
set_tests_properties(generated_quotas generated_quotas_last_place PROPERTIES LABELS sim TIMEOUT ${HANSE_TEST_TIMEOUT_S})
