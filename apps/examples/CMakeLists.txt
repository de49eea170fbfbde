# Each example is a program of its own, and a test runs it. What it prints is in docs/guide/examples.md, which the test compares.
cmake_minimum_required(VERSION 4.4)
if(CMAKE_SOURCE_DIR STREQUAL CMAKE_CURRENT_SOURCE_DIR) # a copy of this folder is built against an installed Hanse
  project(hanse_examples LANGUAGES CXX)
  set(CMAKE_CXX_SCAN_FOR_MODULES OFF) # the examples have none, and scanning takes time
  find_package(hanse 0.11 REQUIRED)
  find_package(CLI11 QUIET)
  set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
  add_library(hanse_build_options INTERFACE)
  function(hanse_compile_quickly)
  endfunction()
endif()

if(TARGET CLI11::CLI11)
  set(with_cli11 group_chat)
endif()
foreach(example first_engine local_calculator networked_calculator approval file_sharing three_nodes shared_settings
    notaries without_middleman ${with_cli11})
  add_executable(${example} ${example}.cpp)
  target_link_libraries(${example} PRIVATE hanse::actors hanse_build_options)
  hanse_compile_quickly(${example})
endforeach()
if(with_cli11)
  target_link_libraries(group_chat PRIVATE CLI11::CLI11)
endif()

add_executable(operated_node operated_node.cpp)
target_link_libraries(operated_node PRIVATE hanse::control hanse_build_options)
hanse_compile_quickly(operated_node)

foreach(example seat_sales replicas bank transactions raft)
  add_executable(${example} ${example}.cpp)
  target_link_libraries(${example} PRIVATE hanse::test hanse_build_options)
  hanse_compile_quickly(${example})
endforeach()

add_executable(store_test store/store_test.cpp)
target_link_libraries(store_test PRIVATE hanse::test hanse_build_options)
hanse_add_plugin(store_plugin SOURCES store/store_plugin.cpp)
target_link_libraries(store_plugin PRIVATE hanse_build_options)
set_target_properties(store_plugin PROPERTIES OUTPUT_NAME store LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
hanse_compile_quickly(store_test store_plugin)

# The tutorial's application is a project of its own, which test/package/weather.py builds. These targets are for tools.
add_executable(weather EXCLUDE_FROM_ALL weather/main.cpp)
add_executable(weather_test EXCLUDE_FROM_ALL weather/test.cpp)
target_link_libraries(weather PRIVATE hanse::actors hanse_build_options)
target_link_libraries(weather_test PRIVATE hanse::test hanse_build_options)

find_package(Boost 1.74 CONFIG QUIET) # only headers, for Beast
if(Boost_FOUND)
  set(with_boost websocket)
endif()
foreach(example bank raft jolteon jobs rumour averaging nearest_region hop ${with_boost})
  hanse_add_plugin(${example}_plugin SOURCES ${example}_plugin.cpp)
  target_link_libraries(${example}_plugin PRIVATE hanse_build_options)
  set_target_properties(${example}_plugin PROPERTIES OUTPUT_NAME ${example} LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
  hanse_compile_quickly(${example}_plugin)
endforeach()
if(Boost_FOUND)
  target_link_libraries(websocket_plugin PRIVATE Boost::headers Threads::Threads)
endif()

foreach(example compare_gossip flood_dissemination cordial_miners)
  add_executable(${example} ${example}.cpp)
  target_link_libraries(${example} PRIVATE hanse::sim_core hanse_build_options)
  hanse_compile_quickly(${example})
endforeach()

if(HANSE_BUILD_TESTS)
  # The README's program must use nothing that CAF deprecates. A source's options come after those of hanse_build_options.
  set_source_files_properties(first_engine.cpp PROPERTIES COMPILE_OPTIONS -Werror=deprecated-declarations)
  add_test(NAME example_first_engine COMMAND first_engine)
  set_tests_properties(example_first_engine PROPERTIES LABELS unit PASS_REGULAR_EXPRESSION "hello, world" TIMEOUT 60)
  add_test(NAME example_calculator COMMAND ${PROJECT_SOURCE_DIR}/test/users/calculator.sh
    $<TARGET_FILE:local_calculator> $<TARGET_FILE:networked_calculator>)
  add_test(NAME example_group_chat COMMAND ${PROJECT_SOURCE_DIR}/test/users/group_chat.sh $<TARGET_FILE:group_chat>)
  foreach(example approval file_sharing three_nodes shared_settings notaries seat_sales replicas bank transactions raft
      cordial_miners)
    add_test(NAME example_${example} COMMAND ${PROJECT_SOURCE_DIR}/test/users/example_output.sh $<TARGET_FILE:${example}>)
  endforeach()
  set_tests_properties(example_calculator example_group_chat example_approval example_file_sharing
    example_three_nodes example_shared_settings example_notaries PROPERTIES LABELS cluster TIMEOUT 120)
  foreach(runner sim cluster)
    add_test(NAME example_jobs_${runner} COMMAND hanse_program ${runner} run ${CMAKE_CURRENT_SOURCE_DIR}/jobs.json
      --set plugin=$<TARGET_FILE:jobs_plugin>)
    set_tests_properties(example_jobs_${runner} PROPERTIES LABELS ${runner} TIMEOUT 180)
  endforeach()
  add_test(NAME example_store COMMAND store_test WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/store)
  add_test(NAME example_compare_gossip COMMAND compare_gossip)
  add_test(NAME example_flood_dissemination COMMAND flood_dissemination)
  set_tests_properties(example_compare_gossip example_flood_dissemination PROPERTIES PASS_REGULAR_EXPRESSION "   5  [0-9%. ]+\n")
  set_tests_properties(example_seat_sales example_replicas example_bank example_transactions example_raft example_store example_cordial_miners
    example_compare_gossip example_flood_dissemination PROPERTIES LABELS sim TIMEOUT 300)
endif()
