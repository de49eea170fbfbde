// Events with a body that is too large for an event. topic_contents.cpp stores and fetches the bodies.
#pragma once

#include "hanse/domains/history/event_content.hpp"
