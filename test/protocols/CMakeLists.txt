# The tests named *_sim_test run random schedules for longer.
# This source replaces operator new. In a unity build, GCC would warn about its free().
set_source_files_properties(allocations.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
hanse_sources(sources ${CMAKE_CURRENT_SOURCE_DIR})
list(FILTER sources EXCLUDE REGEX "reliable_unicast_(sim_test|world)")
hanse_test(protocols_test LABEL unit USES hanse::protocols hanse::sim_core msgpackc-cxx SOURCES ${sources})
hanse_test(unicast_sim_test LABEL sim OPTIMISED USES hanse::protocols hanse::sim_core
  SOURCES unicast/reliable_unicast_sim_test.cpp unicast/reliable_unicast_world.cpp)
set_tests_properties(unicast_sim_test PROPERTIES COST 60)
