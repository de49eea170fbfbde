# A project that knows Hanse only by find_package. It builds against the tree that `cmake --install` made.
cmake_minimum_required(VERSION 3.25)
project(consumer LANGUAGES CXX)
find_package(hanse 0.3 REQUIRED COMPONENTS crypto protocols transport domains sim actors)

add_executable(consumer consumer.cpp)
target_link_libraries(consumer PRIVATE hanse::actors hanse::sim)
