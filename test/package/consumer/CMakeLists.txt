# A project that knows Hanse only by find_package. It builds against the tree that `cmake --install` made.
cmake_minimum_required(VERSION 4.4)
project(consumer LANGUAGES CXX)
find_package(hanse 0.3 REQUIRED COMPONENTS crypto protocols transport domains sim actors control)

add_library(with_node OBJECT consumer.cpp)
set_target_properties(with_node PROPERTIES POSITION_INDEPENDENT_CODE ON)
target_link_libraries(with_node PUBLIC hanse::actors hanse::sim)

add_executable(consumer)
target_link_libraries(consumer PRIVATE with_node)
add_library(shared_consumer SHARED)
target_link_libraries(shared_consumer PRIVATE with_node)
