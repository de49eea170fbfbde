# A project that has Hanse as a part of itself, by FetchContent. HANSE is the folder of Hanse's sources.
cmake_minimum_required(VERSION 4.4)
project(host LANGUAGES CXX)
if(BUNDLES_CAF)
  add_library(own_caf INTERFACE)
  add_library(CAF::core ALIAS own_caf)
  target_include_directories(own_caf INTERFACE $<BUILD_INTERFACE:${BUNDLES_CAF}>)
endif()
include(FetchContent)
FetchContent_Declare(hanse SOURCE_DIR ${HANSE})
FetchContent_MakeAvailable(hanse)

add_executable(host host.cpp)
target_link_libraries(host PRIVATE hanse::crypto)

# Not built by the test, as that would compile most of Hanse once more. That CMake accepts it shows that all libraries are found.
add_executable(with_node EXCLUDE_FROM_ALL ../consumer/consumer.cpp)
target_link_libraries(with_node PRIVATE hanse::actors hanse::sim)
