hanse_test(transport_test LABEL unit USES hanse::transport hanse::sim_core OpenSSL::SSL OpenSSL::Crypto)
