hanse_sources(sources ${CMAKE_CURRENT_SOURCE_DIR})
hanse_add_suites(sources classes durable handles long_running scale services)
list(FILTER sources EXCLUDE REGEX "offline_test|own_types_test")
hanse_test(actors_test LABEL unit USES hanse::actors hanse::test SQLite3::SQLite3 SOURCES ${sources})
set_tests_properties(actors_test PROPERTIES COST 100) # the longest begin first, so that they don't run alone at the end

# Programs of their own, because they must begin without registered types.
hanse_test(offline_test LABEL unit USES hanse::actors SOURCES offline_test.cpp)
hanse_test(own_types_test LABEL unit USES hanse::test SOURCES own_types_test.cpp)
