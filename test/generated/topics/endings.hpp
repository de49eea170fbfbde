// The last chapter of a life. Its events are outside of the story, so each ending is its own judge.
#pragma once

#include "generated/topics/fleet.hpp"

namespace lives {

/// Performs one of the endings, or none. Precondition: all nodes run.
void draw_ending(fleet& f, hanse::seeded_random& random);

} // namespace lives
