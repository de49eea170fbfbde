# All that Hanse needs but CAF, for any Linux and without root: conda env create -f environment.yml && conda activate hanse
name: hanse
channels:
  - conda-forge
  - nodefaults
dependencies:
  - cxx-compiler
  - gxx >=16
  - cmake >=4.4
  - ninja
  - pkg-config
  - openssl >=3,<5
  - libsodium
  - libsqlite 3.53.4 # later builds bring ICU into a wheel
  - msgpack-cxx <8
  - libboost-headers # for msgpack-cxx
  - nlohmann_json >=3.11,<4
  - cli11 <3
  - libboost-devel
  - libpq
  # the tests and benchmarks
  - doctest
  - benchmark
  - python >=3.11
  - msgpack-python
  - matplotlib-base # the plots of experiments
  # scripts/wheel
  - pip
  - scikit-build-core
  - auditwheel
  - patchelf
