// Makes the engine of jolteon.hpp available to nodes as the type "jolteon".
#include "jolteon.hpp"

#include <hanse/actors/plugin.hpp>

HANSE_ENGINES(jolteon::replica)
