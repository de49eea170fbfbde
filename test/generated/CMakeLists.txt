# The tests that generate their cases from seeds, one folder for each subject.
add_library(hanse_generator_main OBJECT main.cpp)
target_include_directories(hanse_generator_main PUBLIC ${PROJECT_SOURCE_DIR}/test)
target_link_libraries(hanse_generator_main PRIVATE hanse::test hanse_build_options)
hanse_compile_quickly(hanse_generator_main)

# hanse_generator(NAME SOURCES … [USES …]) defines a program with the shared main. One of its files defines `make_generator`.
function(hanse_generator name)
  cmake_parse_arguments(arg "" "" "SOURCES;USES" ${ARGN})
  add_executable(${name} ${arg_SOURCES})
  target_link_libraries(${name} PRIVATE hanse_generator_main ${arg_USES} hanse::test hanse_build_options)
  hanse_compile_quickly(${name})
endfunction()

foreach(subject IN ITEMS access_control call_contract causal_order content domains durable_engines interfaces outages quotas restores routing topics workflows)
  add_subdirectory(${subject})
endforeach()
