// Everything that a program needs: include <hanse/hanse.hpp>. Start here. A program that only hosts and calls engines
// compiles faster with <hanse/engine.hpp>.
//
// from: apps/examples/three_nodes.cpp all
//  HANSE_TRY(auto alice, hanse::node::start(system, {.listen = {"tls://127.0.0.1:0"}}));
//  HANSE_TRY(auto bob, hanse::node::start(system, {.listen = {"tls://127.0.0.1:0"}}));
//  HANSE_TRY(auto carol, hanse::node::start(system, {.listen = {"tls://127.0.0.1:0"}}));
//  HANSE_TRY(auto lab, alice->create_domain("lab"));
//  HANSE_TRY(auto bobs_lab, bob->join(lab.ticket()));
//  HANSE_TRY(auto carols_lab, carol->join(lab.ticket()));
//  HANSE_CHECK(bobs_lab.topic<news>("news").subscribe([&](const std::string& line) { heard.set_value(line); }));
//  HANSE_CHECK(carols_lab.topic<news>("news").publish<&news::headline>("hello"));
//  std::cout << "bob hears: " << heard.get_future().get() << '\n';
//  HANSE_TRY(auto capability, lab.put_file(folder / "data.txt"));
//  HANSE_CHECK(carols_lab.get_file(capability, folder / "copy.txt"));
#pragma once

#include "hanse/actors/committee.hpp"
#include "hanse/actors/domain_handle.hpp"
#include "hanse/actors/durable.hpp"
#include "hanse/actors/engine/outcomes.hpp"
#include "hanse/actors/node.hpp"
#include "hanse/actors/objects.hpp"
#include "hanse/actors/system_config.hpp"
#include "hanse/actors/topic_handle.hpp"
#include "hanse/domains/config/domain_draft.hpp"
