# What `cmake --install` and CPack install, in two components: `runtime` (the program, and CAF's libraries if they are
# not installed system-wide) and `development` (public headers, archives, CMake and pkg-config files).
include(GNUInstallDirs)
include(CMakePackageConfigHelpers)

set(HANSE_INSTALLED_LAYERS crypto protocols transport domains sim actors control test)
set(HANSE_CMAKE_DIR ${CMAKE_INSTALL_LIBDIR}/cmake/hanse)

# The CAF that scripts/bootstrap builds exists only in the checkout, so its two libraries are installed with the
# program.
get_target_property(hanse_caf_type CAF::core TYPE)
cmake_path(IS_PREFIX PROJECT_SOURCE_DIR "${CAF_DIR}" NORMALIZE hanse_caf_is_private)
set(hanse_bundle_default OFF)
if(hanse_caf_is_private AND hanse_caf_type STREQUAL SHARED_LIBRARY)
  set(hanse_bundle_default ON)
endif()
option(HANSE_BUNDLE_CAF "Install CAF's shared libraries beside the program" ${hanse_bundle_default})
if(NOT hanse_caf_type STREQUAL SHARED_LIBRARY)
  set(HANSE_BUNDLE_CAF OFF)
endif()

find_library(hanse_cxx_library libstdc++.so.6 PATHS ${CMAKE_CXX_IMPLICIT_LINK_DIRECTORIES} NO_DEFAULT_PATH NO_CACHE)
if(hanse_cxx_library)
  file(REAL_PATH ${hanse_cxx_library} hanse_cxx_library)
endif()
if(hanse_cxx_library MATCHES "^(/usr)?/lib")
  set(hanse_cxx_library "")
endif()

# The program.
set_target_properties(hanse_program PROPERTIES INSTALL_RPATH "$ORIGIN/../${CMAKE_INSTALL_LIBDIR}/hanse")
if(NOT HANSE_BUNDLE_CAF) # it finds CAF where that is installed
  set_target_properties(hanse_program PROPERTIES INSTALL_RPATH_USE_LINK_PATH ON)
endif()
install(TARGETS hanse_program RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT runtime)
set(hanse_manual ${CMAKE_BINARY_DIR}/apps/manual)
install(DIRECTORY ${hanse_manual}/ DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 COMPONENT runtime FILES_MATCHING PATTERN "*.1")
install(FILES ${hanse_manual}/hanse.bash RENAME hanse COMPONENT runtime
  DESTINATION ${CMAKE_INSTALL_DATAROOTDIR}/bash-completion/completions)
install(FILES ${hanse_manual}/_hanse DESTINATION ${CMAKE_INSTALL_DATAROOTDIR}/zsh/site-functions COMPONENT runtime)
install(FILES ${hanse_manual}/hanse.fish DESTINATION ${CMAKE_INSTALL_DATAROOTDIR}/fish/vendor_completions.d
  COMPONENT runtime)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/apps/python/hanse DESTINATION lib/python3/dist-packages COMPONENT runtime # as Debian does
  PATTERN __pycache__ EXCLUDE)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/apps/templates ${PROJECT_SOURCE_DIR}/apps/examples
  DESTINATION ${CMAKE_INSTALL_DATAROOTDIR}/hanse COMPONENT development PATTERN README.md EXCLUDE PATTERN __pycache__ EXCLUDE)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/apps/scenarios DESTINATION ${CMAKE_INSTALL_DATAROOTDIR}/hanse COMPONENT runtime
  FILES_MATCHING PATTERN "*.json")
install(FILES ${PROJECT_SOURCE_DIR}/apps/deploy/alerts.yml DESTINATION ${CMAKE_INSTALL_DATAROOTDIR}/hanse COMPONENT runtime)
# systemd looks in lib, whatever the folder of libraries is.
install(FILES ${PROJECT_SOURCE_DIR}/apps/deploy/hanse.service DESTINATION lib/systemd/system COMPONENT runtime)
# Debian requires the licence there, under this name. Both packages may be installed at once.
install(FILES ${PROJECT_SOURCE_DIR}/LICENSE RENAME copyright DESTINATION ${CMAKE_INSTALL_DATAROOTDIR}/doc/hanse
  COMPONENT runtime)
install(FILES ${PROJECT_SOURCE_DIR}/LICENSE RENAME copyright DESTINATION ${CMAKE_INSTALL_DATAROOTDIR}/doc/libhanse-dev
  COMPONENT development)

# The licences of the libraries whose code is in the program, beside it, or in the archives. They come from this machine.
option(HANSE_WHEEL_LICENCES "Also install the licences of the shared libraries that scripts/wheel bundles" OFF)
function(hanse_install_licences component destination)
  set(libraries nlohmann-json=${nlohmann_json_CONFIG} msgpack-cxx=${msgpack_CONFIG} ${ARGN})
  if(HANSE_BLAKE3_DIR)
    list(APPEND libraries blake3=${HANSE_BLAKE3_DIR}/blake3.c)
  endif()
  set(options "")
  if(HANSE_WHEEL_LICENCES)
    set(options "--wheel [[$<TARGET_FILE:hanse_program>]]")
  endif()
  list(JOIN libraries "]] [[" libraries)
  install(CODE "set(folder [[${destination}]])
    cmake_path(ABSOLUTE_PATH folder BASE_DIRECTORY \"\${CMAKE_INSTALL_PREFIX}\")
    execute_process(COMMAND [[${PROJECT_SOURCE_DIR}/scripts/licences]] ${options} \"\$ENV{DESTDIR}\${folder}\" [[${libraries}]]
      COMMAND_ERROR_IS_FATAL ANY)" COMPONENT ${component})
endfunction()
set(hanse_program_libraries cli11=${CLI11_CONFIG} boost=${Boost_INCLUDE_DIRS}/boost/version.hpp)
if(CAF_CONFIG AND (HANSE_BUNDLE_CAF OR hanse_caf_type STREQUAL STATIC_LIBRARY))
  list(APPEND hanse_program_libraries caf=${CAF_CONFIG})
endif()
if(hanse_cxx_library)
  list(APPEND hanse_program_libraries libstdc++=${hanse_cxx_library})
endif()
if(SKBUILD) # a wheel leaves out the folder share
  hanse_install_licences(runtime licences ${hanse_program_libraries})
else()
  hanse_install_licences(runtime ${CMAKE_INSTALL_DATAROOTDIR}/doc/hanse/licences ${hanse_program_libraries})
  hanse_install_licences(development ${CMAKE_INSTALL_DATAROOTDIR}/doc/libhanse-dev/licences)
endif()

# A distribution's C++ library may be older than the compiler's. Then the program takes that of the compiler along.
if(hanse_cxx_library)
  install(FILES ${hanse_cxx_library} RENAME libstdc++.so.6 DESTINATION ${CMAKE_INSTALL_LIBDIR}/hanse COMPONENT runtime)
endif()
if(HANSE_BUNDLE_CAF)
  install(IMPORTED_RUNTIME_ARTIFACTS CAF::core
    LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR}/hanse COMPONENT runtime)
endif()
if(HANSE_BUNDLE_CAF OR hanse_cxx_library)
  # CMake does not strip these libraries, and CAF's debug information has 60 MB.
  install(CODE "if(CMAKE_INSTALL_DO_STRIP)
    file(GLOB libraries \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/${CMAKE_INSTALL_LIBDIR}/hanse/*.so*\")
    foreach(library IN LISTS libraries)
      execute_process(COMMAND ${CMAKE_STRIP} --strip-debug \${library})
    endforeach()
  endif()" COMPONENT runtime)
endif()

# The layers, and the headers that interface.txt leads to.
install(TARGETS hanse_sim_core EXPORT hanse_targets ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT development)
install(TARGETS hanse_reflection EXPORT hanse_targets)
foreach(layer IN LISTS HANSE_INSTALLED_LAYERS)
  install(TARGETS hanse_${layer} EXPORT hanse_targets ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT development)
endforeach()
install(CODE "set(source \"${HANSE_INCLUDE_DIR}/hanse\")
  set(destination \"${CMAKE_INSTALL_INCLUDEDIR}/hanse\")
  cmake_path(ABSOLUTE_PATH destination BASE_DIRECTORY \"\${CMAKE_INSTALL_PREFIX}\")
  include(\"${PROJECT_SOURCE_DIR}/cmake/install_headers.cmake\")" COMPONENT development)
install(EXPORT hanse_targets NAMESPACE hanse:: FILE hanse-targets.cmake DESTINATION ${HANSE_CMAKE_DIR}
  COMPONENT development)
configure_package_config_file(${CMAKE_CURRENT_LIST_DIR}/hanse-config.cmake.in ${CMAKE_BINARY_DIR}/hanse-config.cmake
  INSTALL_DESTINATION ${HANSE_CMAKE_DIR} NO_SET_AND_CHECK_MACRO)
# Projects from `hanse new` name the release that has written them, and must configure with the next one.
write_basic_package_version_file(${CMAKE_BINARY_DIR}/hanse-config-version.cmake COMPATIBILITY AnyNewerVersion)
install(FILES ${CMAKE_BINARY_DIR}/hanse-config.cmake ${CMAKE_BINARY_DIR}/hanse-config-version.cmake
  ${CMAKE_CURRENT_LIST_DIR}/plugin.cmake DESTINATION ${HANSE_CMAKE_DIR} COMPONENT development)

# pkg-config: one file per layer. CAF 0.18 has none of its own, so hanse-actors names its library.
function(hanse_pkgconfig layer)
  cmake_parse_arguments(arg "" "ABOUT;CFLAGS;LIBS" "REQUIRES;REQUIRES_PRIVATE" ${ARGN})
  set(layer_name ${layer})
  get_target_property(type hanse_${layer} TYPE)
  if(NOT type STREQUAL INTERFACE_LIBRARY)
    string(PREPEND arg_LIBS "-lhanse_${layer} ")
  endif()
  list(JOIN arg_REQUIRES ", " requires)
  list(JOIN arg_REQUIRES_PRIVATE ", " requires_private)
  configure_file(${PROJECT_SOURCE_DIR}/cmake/hanse.pc.in ${CMAKE_BINARY_DIR}/pkgconfig/hanse-${layer}.pc @ONLY)
  install(FILES ${CMAKE_BINARY_DIR}/pkgconfig/hanse-${layer}.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig
    COMPONENT development)
endfunction()
file(RELATIVE_PATH hanse_pc_prefix /${CMAKE_INSTALL_LIBDIR}/pkgconfig /)
hanse_pkgconfig(crypto ABOUT "identities, signatures, key files" REQUIRES_PRIVATE libcrypto libsodium)
hanse_pkgconfig(protocols ABOUT "pure protocol machines" REQUIRES hanse-crypto)
hanse_pkgconfig(transport ABOUT "TLS sessions, links, connection pool" REQUIRES hanse-protocols
  REQUIRES_PRIVATE libssl)
hanse_pkgconfig(domains ABOUT "domains" REQUIRES hanse-protocols)
hanse_pkgconfig(sim_core ABOUT "the parts of the simulator that need no nodes" REQUIRES hanse-transport hanse-domains)
set(hanse_caf_cflags "")
if(HANSE_TYPE_ID_START)
  set(hanse_caf_cflags "-DHANSE_TYPE_ID_START=${HANSE_TYPE_ID_START}")
endif()
hanse_pkgconfig(actors ABOUT "CAF actors; needs CAF's headers and libraries, name their place yourself"
  REQUIRES hanse-transport hanse-domains REQUIRES_PRIVATE sqlite3 CFLAGS "${hanse_caf_cflags}" LIBS -lcaf_core)
hanse_pkgconfig(control ABOUT "the control socket for a node inside a program" REQUIRES hanse-actors)
hanse_pkgconfig(sim ABOUT "the simulator" REQUIRES hanse-actors hanse-sim_core)
hanse_pkgconfig(test ABOUT "the test kit for engines, which is part of the simulator" REQUIRES hanse-sim)

# Packages: cpack -G DEB (or TGZ) in the build directory.
set(CPACK_PACKAGE_NAME hanse)
set(CPACK_PACKAGE_VENDOR "Hanse")
set(CPACK_PACKAGE_CONTACT "The Hanse authors <hanse@localhost>")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "Networks of cryptographically addressed actors")
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_COMPONENTS_ALL runtime development)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_RUNTIME_PACKAGE_NAME hanse)
set(CPACK_DEBIAN_RUNTIME_PACKAGE_SECTION net)
set(CPACK_DEBIAN_RUNTIME_PACKAGE_SHLIBDEPS ON) # depends on the packages of the linked libraries
set(CPACK_DEBIAN_RUNTIME_PACKAGE_RECOMMENDS "python3-msgpack, libpq5") # for the Python package, and for a mirror
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_NAME libhanse-dev)
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_DEPENDS
  "libssl-dev (>= 3.0), libsodium-dev, libsqlite3-dev, libc6-dev, pkg-config")
set(CPACK_COMPONENT_RUNTIME_DESCRIPTION "The program hanse: nodes, test clusters, simulations.")
set(CPACK_COMPONENT_DEVELOPMENT_DESCRIPTION
  "Headers, static libraries, CMake and pkg-config files for programs that embed Hanse. hanse::actors also needs
 the C++ Actor Framework (0.18.7 or newer), which this package does not contain.")
if(HANSE_BUNDLE_CAF)
  get_target_property(hanse_caf_location CAF::core LOCATION)
  cmake_path(GET hanse_caf_location PARENT_PATH CPACK_DEBIAN_PACKAGE_SHLIBDEPS_PRIVATE_DIRS)
endif()
include(CPack)
