#define DOCTEST_CONFIG_IMPLEMENT
#include "hanse/actors/node.hpp"

#include <doctest/doctest.h>

int main(int argc, char** argv) {
  hanse::init_global_meta_objects();
  return doctest::Context{argc, argv}.run();
}
