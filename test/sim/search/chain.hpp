// Chain replication (van Renesse and Schneider 2004) of one register, with bugs that the parameter "bug" turns on.
//
// The head sends its whole state down the chain for each call, and answers when the tail has acknowledged that. A
// master removes silent servers from the chain, and appends those that return.
#pragma once

#include "planted.hpp"

#include <caf/typed_response_promise.hpp>

namespace chain {

using number = std::uint64_t;
using master_actor = caf::typed_actor<caf::result<void>(alive_atom, number known_epoch, number epoch_of_state)>;
using server_actor = caf::typed_actor<caf::result<number>(read_atom), caf::result<number>(write_atom, number),
                                      caf::result<void>(update_atom, view, number version, number value),
                                      caf::result<void>(acknowledge_atom, number epoch, number version),
                                      caf::result<void>(configure_atom, view)>;

} // namespace chain

HANSE_PROTOCOL(chain::master_actor, "chain-master/1.0")
HANSE_PROTOCOL(chain::server_actor, "chain/1.0")

namespace chain {

class master : planted::engine<master_actor> {
public:
  using engine::engine;
  using engine::parameters;
  static constexpr hanse::time_ms silence_ms = 600;

  master_actor::behavior_type make_behavior() {
    for (const auto& [name, id] : context_.peers())
      if (name != name_) heard_ms_[name] = context_.now_ms();
    if (view_.epoch == 0) {
      for (const auto& [name, at_ms] : heard_ms_) view_.servers.push_back(name);
      publish();
    }
    every_tick([this] { remove_silent(); });
    return {[this](alive_atom, number known_epoch, number epoch_of_state) {
      const auto name = sender();
      heard_ms_[name] = context_.now_ms();
      epoch_of_state_[name] = epoch_of_state;
      if (std::ranges::count(view_.servers, name) == 0) {
        view_.servers.push_back(name);
        store_.put("joined/" + name, view_.epoch + 1);
        publish();
      } else if (known_epoch < view_.epoch) {
        send<server_actor>(name, configure_atom_v, view_);
      }
    }};
  }

private:
  void publish() {
    ++view_.epoch;
    store_.put("view", view_);
    context_.event("view", {{"epoch", view_.epoch}, {"head", view_.servers.front()}});
    for (const auto& name : view_.servers) send<server_actor>(name, configure_atom_v, view_);
  }

  bool can_be_head(const std::string& name) {
    return has_bug("new_head_is_behind") || epoch_of_state_[name] >= store_.get<number>("joined/" + name, 0);
  }

  void remove_silent() {
    auto& servers = view_.servers;
    for (auto i = servers.size(); i-- > 0 && servers.size() > 1;) {
      if (context_.now_ms() < heard_ms_[servers[i]] + silence_ms || (i == 0 && !can_be_head(servers[1]))) continue;
      servers.erase(servers.begin() + static_cast<std::ptrdiff_t>(i));
      publish();
    }
  }

  view view_ = store_.get<view>("view", {});
  std::map<std::string, hanse::time_ms> heard_ms_;
  std::map<std::string, number> epoch_of_state_;
};

class server : planted::engine<server_actor> {
public:
  using engine::engine;
  using engine::parameters;

  server_actor::behavior_type make_behavior() {
    every_tick([this] {
      if (has_bug("value_is_stored_late")) store_state();
      send<master_actor>("master", alive_atom_v, view_.epoch, epoch_of_state_);
      if (!callers_.empty()) pass_on();
    });
    return {
        [this](read_atom) -> caf::result<number> {
          if (has_bug("old_tail_reads") && is_tail() && epoch_of_state_ == view_.epoch) return value_;
          return begin(value_);
        },
        [this](write_atom, number value) { return begin(value); },
        [this](update_atom, const view& theirs, number version, number value) {
          adopt(theirs);
          if (theirs.epoch < view_.epoch) return;
          if (theirs.epoch != epoch_of_state_ || version > version_) change(version, value);
          pass_on();
        },
        [this](acknowledge_atom, number epoch, number version) {
          if (epoch == view_.epoch) answer_up_to(version);
        },
        [this](configure_atom, const view& theirs) { adopt(theirs); },
    };
  }

private:
  bool is_head() const { return !view_.servers.empty() && view_.servers.front() == name_; }
  bool is_tail() const { return !view_.servers.empty() && view_.servers.back() == name_; }

  void adopt(const view& theirs) {
    if (theirs.epoch <= view_.epoch) return;
    view_ = theirs;
    if (!has_bug("view_is_not_stored")) store_.put("view", view_);
    for (auto& [version, call] : std::exchange(callers_, {}))
      call.second.deliver(caf::make_error(caf::sec::runtime_error, "the chain has changed"));
  }

  void store_state() {
    store_.put("epoch_of_state", epoch_of_state_);
    store_.put("version", version_);
    store_.put("value", value_);
  }

  void change(number version, number value) {
    epoch_of_state_ = view_.epoch;
    version_ = version;
    value_ = value;
    if (!has_bug("value_is_stored_late")) store_state();
  }

  caf::result<number> begin(number value) {
    if (!is_head()) return caf::make_error(caf::sec::runtime_error, "this is not the head");
    change(version_ + 1, value);
    auto answer = self_->make_response_promise<number>();
    callers_.emplace(version_, std::pair{value, answer});
    pass_on();
    return answer;
  }

  void pass_on() {
    if (is_tail()) return send<server_actor>(view_.servers.front(), acknowledge_atom_v, view_.epoch, version_);
    send<server_actor>(*std::next(std::ranges::find(view_.servers, name_)), update_atom_v, view_, version_, value_);
  }

  void answer_up_to(number version) {
    while (!callers_.empty() && callers_.begin()->first <= version) {
      auto [value, answer] = callers_.extract(callers_.begin()).mapped();
      answer.deliver(value);
    }
  }

  view view_ = store_.get<view>("view", {});
  number epoch_of_state_ = store_.get<number>("epoch_of_state", 0);
  number version_ = store_.get<number>("version", 0);
  number value_ = store_.get<number>("value", 0);
  std::map<number, std::pair<number, caf::typed_response_promise<number>>> callers_; ///< by version, with the answer
};

} // namespace chain
