hanse_test(transport_test LABEL unit USES hanse::transport hanse::sim_core OpenSSL::SSL OpenSSL::Crypto)
if(HANSE_BUILD_PROGRAM)
  add_subdirectory(../plugins ${PROJECT_BINARY_DIR}/test/plugins)
endif()
