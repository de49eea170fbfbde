// The entry point of the `hanse` program.
// Everything is in the library, so that tests can link another runtime under the same program.
#include "hanse/cli/program.hpp"

int main(int argc, char** argv) {
  return hanse::app::start_program(argc, argv);
}
