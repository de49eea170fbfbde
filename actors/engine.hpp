// What a program needs to host engines and to call them: include <hanse/engine.hpp>. It compiles faster than
// <hanse/hanse.hpp>, which adds durable engines, domains, topics and content.
#pragma once

#include "hanse/actors/engine/outcomes.hpp"
#include "hanse/actors/node.hpp"
#include "hanse/actors/system_config.hpp"
