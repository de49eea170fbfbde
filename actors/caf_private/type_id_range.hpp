// The 700 ids of CAF's table of types that Hanse reserves. Its own blocks come first, and late ids take the rest.
#pragma once

#include <caf/type_id.hpp>

// The first id can be moved (CMake: HANSE_TYPE_ID_START), so that a host program keeps its ids; the default leaves 800
// ids after CAF's own to the host.
#ifndef HANSE_TYPE_ID_START
#define HANSE_TYPE_ID_START (caf::first_custom_type_id + 800)
#endif
