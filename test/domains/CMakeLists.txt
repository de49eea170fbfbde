hanse_sources(sources ${CMAKE_CURRENT_SOURCE_DIR})
list(FILTER sources EXCLUDE REGEX "_sim_test")
# These run hundreds of thousands of histories or searches, so they are optimised.
set_source_files_properties(membership/small_worlds_test.cpp membership/colluders_test.cpp search/domain_search_test.cpp
  PROPERTIES COMPILE_OPTIONS -O2 SKIP_PRECOMPILE_HEADERS ON)
hanse_test(domains_test LABEL unit USES hanse::domains hanse::sim_core nlohmann_json::nlohmann_json SOURCES ${sources})
set_tests_properties(domains_test PROPERTIES COST 90)
hanse_vectors_test(eris_vectors domains_test "all test vectors of ERIS*" unit)

# These tests run in the simulator.
hanse_test(blocks_sim_test LABEL sim USES hanse::domains hanse::sim_core
  SOURCES storage/block_exchange_sim_test.cpp content/folder_get_sim_test.cpp)
