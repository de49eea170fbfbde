// Makes the engine of bank.hpp available to nodes as the type "account".
#include "bank.hpp"

#include <hanse/actors/plugin.hpp>

HANSE_ENGINES(bank::account)
