// The last chapter of a run. Its events are outside of the story, so each ending is its own checker.
#pragma once

#include "generated/topics/fleet.hpp"

namespace generated_topics {

/// Performs one of the endings, or none. Precondition: all nodes run.
void draw_ending(fleet& f, hanse::seeded_random& random);

} // namespace generated_topics
