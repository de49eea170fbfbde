// What node.hpp needs to know about domains: the options for entering one, and the names of the handles.
#pragma once

#include <cstdint>
#include <string>

namespace hanse {

inline constexpr std::uint32_t operation_timeout_ms = 20'000; ///< how long operations of handles wait by default

struct create_options {
  /// The pre-shared key that newcomers need: 16 to 256 printable ASCII characters, which should be random. Empty: a
  /// new domain gets a generated key, which its handle's `ticket()` carries. Another key replaces the old one at once.
  std::string psk = {};
  /// Members that have been silent for this time, at least 30 seconds, are removed. They join again by themselves when
  /// they return. 0: the domain's setting stays as it is, and a new domain removes nobody.
  std::uint32_t remove_silent_s = 0;
  /// Everybody who finds the domain may join it. false: a new domain is private, and another stays as it is.
  bool is_open = false;
};

struct join_options {
  std::string psk = {};      ///< for a private domain, unless you have an invitation; an open domain refuses it
  std::string instance = {}; ///< the named part of the domain to join; empty: any
  std::uint32_t timeout_ms = operation_timeout_ms;
};

// Defined in pending.hpp and domain_handle.hpp, which <hanse/hanse.hpp> includes.
struct blocking;
struct non_blocking;
template <class T>
class pending;
template <class Mode>
class basic_domain;

/// A domain for programs. Its functions wait, and return an `expected`.
using domain_handle = basic_domain<blocking>;

/// A domain for an actor. Its functions return a `pending` at once, whose `then` continues in that actor.
using async_domain = basic_domain<non_blocking>;

} // namespace hanse
