// Two-phase commit with presumed abort and cooperative termination (Bernstein, Hadzilacos and Goodman 1987, chapter 7),
// with bugs that the parameter "bug" turns on.
//
// A participant that has voted yes and hears no outcome asks all others. One that has not voted yet aborts when asked.
#pragma once

#include "planted.hpp"

#include <set>

namespace two_phase {

using transaction = std::uint64_t;
using coordinator_actor =
    caf::typed_actor<caf::result<transaction>(begin_atom), caf::result<void>(vote_atom, transaction, bool),
                     caf::result<void>(inquire_atom, transaction)>;
using participant_actor =
    caf::typed_actor<caf::result<void>(prepare_atom, transaction), caf::result<void>(inquire_atom, transaction),
                     caf::result<void>(outcome_atom, transaction, bool commits)>;

} // namespace two_phase

HANSE_PROTOCOL(two_phase::coordinator_actor, "coordinator/1.0")
HANSE_PROTOCOL(two_phase::participant_actor, "participant/1.0")

namespace two_phase {

inline void report(const hanse::engine_context& context, transaction t, bool commits) {
  context.event("decided", {{"transaction", t}, {"outcome", std::string{commits ? "commit" : "abort"}}});
}

class coordinator : planted::engine<coordinator_actor> {
public:
  using engine::engine;
  using engine::parameters;
  static constexpr int ticks_max = 8; ///< until it aborts a transaction that lacks a vote

  coordinator_actor::behavior_type make_behavior() {
    every_tick([this] {
      for (const auto& [t, ballot] : std::map{open_}) {
        if (++open_[t].ticks > ticks_max)
          decide(t, false);
        else if (ballot.ticks > 0)
          tell_all(prepare_atom_v, t);
      }
    });
    return {
        [this](begin_atom) {
          const auto t = store_.get<transaction>("last", 0) + 1;
          store_.put("last", t);
          open_[t] = {};
          tell_all(prepare_atom_v, t);
          return t;
        },
        [this](vote_atom, transaction t, bool yes) {
          if (!open_.contains(t)) return;
          auto& voters = open_[t].voters;
          if (has_bug("votes_count_twice") || !voters.contains(sender())) voters.insert(sender());
          if (!yes || voters.size() == context_.peers().size() - 1) decide(t, yes);
        },
        [this](inquire_atom, transaction t) {
          if (open_.contains(t)) return;
          const bool commits = committed_.contains(t) || store_.get(hanse::numbered_key("committed/", t), false);
          send<participant_actor>(sender(), outcome_atom_v, t, commits);
        },
    };
  }

private:
  struct ballot_box {
    std::multiset<std::string> voters;
    int ticks = 0;
  };

  template <class... Ts>
  void tell_all(Ts... message) {
    for (const auto& [name, id] : context_.peers())
      if (name != name_) send<participant_actor>(name, message...);
  }

  void decide(transaction t, bool commits) {
    open_.erase(t);
    if (commits) committed_.insert(t);
    if (commits && !has_bug("commit_is_not_stored")) store_.put(hanse::numbered_key("committed/", t), true);
    report(context_, t, commits);
    tell_all(outcome_atom_v, t, commits);
  }

  std::map<transaction, ballot_box> open_;
  std::set<transaction> committed_;
};

class participant : planted::engine<participant_actor> {
public:
  using engine::engine;
  using engine::parameters;
  static constexpr int patience_ticks = 5; ///< of the bug "gives_up_in_doubt"

  participant_actor::behavior_type make_behavior() {
    for (const auto& [key, t] : store_.scan<transaction>("prepared/")) in_doubt_[t] = 0;
    every_tick([this] {
      for (const auto& [t, ticks] : std::map{in_doubt_}) {
        if (++in_doubt_[t] > patience_ticks && has_bug("gives_up_in_doubt"))
          decide(t, false);
        else if (ticks > 0)
          inquire(t);
      }
    });
    return {
        [this](prepare_atom, transaction t) {
          if (!outcome_of(t) && in_doubt_.emplace(t, 0).second) store_.put(hanse::numbered_key("prepared/", t), t);
          send<coordinator_actor>("coordinator", vote_atom_v, t, outcome_of(t).value_or(true));
        },
        [this](inquire_atom, transaction t) {
          if (in_doubt_.contains(t)) return;
          if (has_bug("refusal_is_not_stored") && !outcome_of(t)) refused_.insert(t);
          decide(t, false);
          send<participant_actor>(sender(), outcome_atom_v, t, *outcome_of(t));
        },
        [this](outcome_atom, transaction t, bool commits) { decide(t, commits); },
    };
  }

private:
  std::optional<bool> outcome_of(transaction t) const {
    return refused_.contains(t) ? false : store_.get<bool>(hanse::numbered_key("outcome/", t));
  }

  void inquire(transaction t) {
    send<coordinator_actor>("coordinator", inquire_atom_v, t);
    for (const auto& [name, id] : context_.peers())
      if (name != name_ && name != "coordinator") send<participant_actor>(name, inquire_atom_v, t);
  }

  /// Does nothing if the transaction has an outcome.
  void decide(transaction t, bool commits) {
    if (outcome_of(t)) return;
    in_doubt_.erase(t);
    store_.erase(hanse::numbered_key("prepared/", t));
    store_.put(hanse::numbered_key("outcome/", t), commits);
    report(context_, t, commits);
  }

  std::map<transaction, int> in_doubt_; ///< with the ticks since the vote
  std::set<transaction> refused_;
};

} // namespace two_phase
