# Benchmarks; scripts/bench builds them (release) and runs them.
add_executable(end_to_end end_to_end.cpp workloads.cpp stacks.cpp classes.cpp nats.cpp zenoh.cpp bare.cpp thin_link.cpp)
target_include_directories(end_to_end PRIVATE ${PROJECT_SOURCE_DIR})
target_link_libraries(end_to_end PRIVATE hanse::actors nlohmann_json::nlohmann_json hanse_build_options)
if(TARGET CAF::openssl) # optional: CAF's middleman
  target_compile_definitions(end_to_end PRIVATE BENCH_HAS_CAF_IO)
  target_link_libraries(end_to_end PRIVATE CAF::io CAF::openssl)
endif()
pkg_check_modules(nats IMPORTED_TARGET libnats) # optional: one more column
if(nats_FOUND)
  target_compile_definitions(end_to_end PRIVATE BENCH_HAS_NATS)
  target_link_libraries(end_to_end PRIVATE PkgConfig::nats)
endif()
find_package(zenohc QUIET HINTS ${PROJECT_SOURCE_DIR}/.deps/zenoh) # optional: one more column
if(zenohc_FOUND)
  target_compile_definitions(end_to_end PRIVATE BENCH_HAS_ZENOH)
  target_link_libraries(end_to_end PRIVATE zenohc::lib)
endif()

add_executable(lattice lattice.cpp)
target_link_libraries(lattice PRIVATE hanse::domains benchmark::benchmark hanse_build_options)
set_source_files_properties(${PROJECT_SOURCE_DIR}/test/protocols/allocations.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
add_executable(dissemination dissemination.cpp ${PROJECT_SOURCE_DIR}/test/protocols/allocations.cpp)
target_include_directories(dissemination PRIVATE ${PROJECT_SOURCE_DIR}/test)
target_link_libraries(dissemination PRIVATE hanse::protocols benchmark::benchmark hanse_build_options)

add_executable(primitives primitives.cpp)
target_link_libraries(primitives PRIVATE hanse::protocols benchmark::benchmark hanse_build_options)

add_executable(certificates certificates.cpp)
target_link_libraries(certificates PRIVATE hanse::protocols PkgConfig::sodium hanse_build_options)

add_executable(simulation simulation.cpp)
target_link_libraries(simulation PRIVATE hanse::sim benchmark::benchmark hanse_build_options)

foreach(program bare_gossip catch_up lookup paths recovery)
  add_executable(${program} ${program}.cpp)
  target_include_directories(${program} PRIVATE ${PROJECT_SOURCE_DIR}/test)
  target_link_libraries(${program} PRIVATE hanse::actors hanse::test hanse_build_options)
endforeach()

foreach(program blocks children content durable overload scheduler topics values)
  add_executable(${program} ${program}.cpp)
  target_include_directories(${program} PRIVATE ${PROJECT_SOURCE_DIR})
  target_link_libraries(${program} PRIVATE hanse::actors hanse_build_options)
endforeach()

if(HANSE_BUILD_PROGRAM)
  add_subdirectory(protocols)
  hanse_add_plugin(cycles SOURCES cycle_plugin.cpp)
  hanse_add_plugin(counted SOURCES counted/plugin.cpp)
  target_link_libraries(cycles PRIVATE hanse_build_options)
  target_link_libraries(counted PRIVATE hanse_build_options)
  set_target_properties(cycles counted PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
  hanse_compile_quickly(cycles counted)
endif()

# With another preset than release, benchmarks are only built to see that they compile.
hanse_compile_quickly(end_to_end lattice dissemination primitives certificates simulation bare_gossip catch_up lookup paths recovery blocks children topics content durable overload scheduler values)

if(HANSE_BUILD_TESTS) # a short run shows that the nodes of the benchmarks still start and talk
  add_test(NAME bench_end_to_end COMMAND end_to_end --quick --rounds 1 --only small,many,large,doubles,calls,many_calls,reliable,quorum,round_trip,local)
  set_tests_properties(bench_end_to_end PROPERTIES LABELS cluster TIMEOUT 240)
  add_test(NAME bench_recovery COMMAND recovery)
  set_tests_properties(bench_recovery PROPERTIES LABELS sim TIMEOUT 240)
  add_test(NAME bench_content COMMAND content 2)
  set_tests_properties(bench_content PROPERTIES LABELS cluster TIMEOUT 120 PASS_REGULAR_EXPRESSION "get again")
  add_test(NAME bench_durable COMMAND durable 2000 100)
  set_tests_properties(bench_durable PROPERTIES LABELS cluster TIMEOUT 120 PASS_REGULAR_EXPRESSION "peak memory")
  add_test(NAME bench_blocks COMMAND blocks 8 ${CMAKE_CURRENT_BINARY_DIR})
  set_tests_properties(bench_blocks PROPERTIES LABELS cluster TIMEOUT 120)
  if(HANSE_BUILD_PROGRAM) # with python3-msgpack; skipped elsewhere
    add_test(NAME bench_interfaces COMMAND ${PROJECT_SOURCE_DIR}/test/cluster/python/run.sh $<TARGET_FILE:hanse_program>
      ../../../bench/interfaces.py $<TARGET_FILE:hanse_program> --scale 0.002)
    set_tests_properties(bench_interfaces PROPERTIES LABELS cluster TIMEOUT 240 SKIP_RETURN_CODE 77)
  endif()
endif()
