hanse_layer(crypto USES_PRIVATE OpenSSL::Crypto PkgConfig::sodium)
include(${PROJECT_SOURCE_DIR}/cmake/blake3.cmake)
