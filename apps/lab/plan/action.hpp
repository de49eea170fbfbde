// An action is one entry of a schedule: a fault or a piece of work, with its time.
//
// Each kind of action is a plain struct with named fields, in ../faults or in work.hpp. It has these members:
//
//   name()                  what a file calls it
//   keys()                  its fields with their names in files; reading, writing and comparing follow from these
//   perform(runner, action) its effect, if it is a fault
//   run(runner)             its effect, if it is work
//
// It may also have these:
//
//   node                    the node that it happens to
//   until_ms or down_ms     its end, or its length; the search and the shrinker change either
//   needs()                 what its stage must be able to do; by default, it needs whole nodes
//   lingers_ms(scenario)    how long after its end it may still act
//   in_words(scenario, at)  its description after its name, in place of the list of its keys
//   label(scenario)         how the record of a run lists it
//   problem()               what is wrong with the values of a file
#pragma once

#include "hanse/lab/plan/scenario.hpp"

#include <algorithm>
#include <variant>

namespace hanse::sim {

class fault_runner;
class work_runner;

inline constexpr std::uint32_t any_node = UINT32_MAX;

enum class topic_index : std::uint32_t {}; ///< into the `topics` of a scenario

/// The value of a field in a message.
struct field_value {
  std::string hex = {};   ///< its msgpack; empty: none
  std::string words = {}; ///< for people
  friend bool operator==(const field_value&, const field_value&) = default;
};

/// Demands that a field has `value`, or without one, that it is among `numbers`.
struct field_test {
  std::string field;
  range numbers = {};
  field_value value = {};
  friend bool operator==(const field_test&, const field_test&) = default;
};

/// A file must name nodes and choices, and may leave out all other keys. A saved schedule has every number, and the
/// other values if they are set. These are the exceptions.
enum class key_use : std::uint8_t {
  usual,
  optional,  ///< a node may be "any" or missing, and a number is saved only if it is set
  required,  ///< for a text or a value
  until_end, ///< a missing time is the end of the scenario's faults
};

/// A field of an action, and its name in files. A std::uint32_t is the index of a node.
struct action_key {
  const char* name = "";
  std::variant<std::uint32_t*, std::vector<std::uint32_t>*, std::vector<std::vector<std::uint32_t>>*, std::uint64_t*,
               range*, bool*, std::string*, std::vector<std::string>*, topic_index*, byzantine_behaviour*,
               misdeed_kind*, field_value*, std::vector<field_test>*>
      value;
  key_use use = key_use::usual;
  std::uint64_t most = UINT64_MAX; ///< of a number
};
using action_keys = std::vector<action_key>;

/// What a fault needs of the place where the nodes run.
struct fault_needs {
  bool whole_nodes = true; ///< so "fidelity": "engines" cannot perform it
  bool network = false;    ///< one that can block paths
  bool simulator = false;
};

/// How the record of a run lists a fault that lasts. Faults of one kind and place end together.
struct fault_label {
  std::string kind = {}, place = {}, detail = {}; ///< for an empty one, the record uses the action's name or times
};

class action {
public:
  action() = default; ///< may only be assigned to

  template <class What>
  action(time_ms at, What what) : at(at), what_(std::make_unique<model<What>>(std::move(what))) {}

  action(const action& other) : at(other.at), what_(other.what_ ? other.what_->copy() : nullptr) {}
  action(action&&) = default;
  action& operator=(const action& other) { return this == &other ? *this : *this = action{other}; }
  action& operator=(action&&) = default;

  time_ms at = 0; ///< virtual, since the start of the schedule

  /// Returns null unless the action is of this type.
  template <class What>
  What* as() noexcept {
    auto* typed = dynamic_cast<model<What>*>(what_.get());
    return typed ? &typed->what : nullptr;
  }
  template <class What>
  const What* as() const noexcept {
    const auto* typed = dynamic_cast<const model<What>*>(what_.get());
    return typed ? &typed->what : nullptr;
  }
  template <class What>
  bool is() const noexcept {
    return as<What>() != nullptr;
  }

  std::string_view name() const { return what_->name(); }
  bool is_work() const { return what_->is_work(); }    ///< all other actions are faults
  std::uint32_t node() const { return what_->node(); } ///< any_node if it has no single one
  fault_needs needs() const { return what_->needs(); }
  std::string problem() const { return what_->problem(); }
  fault_label label(const scenario& s) const { return what_->label(s); }

  /// Returns its fields. Only the owner of the action may write through them.
  action_keys keys() const { return what_->keys(); }

  /// Returns when it ends. That is its own time if it has no length.
  time_ms end() const { return what_->end(at); }
  time_ms length() const { return end() - at; }

  /// Returns from when on it acts no more. A fault without an end lasts as long as the faults of the scenario.
  time_ms over_ms(const scenario& s) const { return what_->over_ms(at, s); }

  /// Moves its begin, and its end if it has one. Precondition: begin <= end.
  void set_period(time_ms begin, time_ms end) { what_->set_period(at = begin, end); }

  friend bool operator==(const action& a, const action& b);

  /// Describes it in one line: "1234 pause core3, until_ms 2000".
  friend std::string describe(const action& a, const scenario& s);

private:
  friend class fault_runner;
  friend class work_runner;

  struct any_kind {
    virtual ~any_kind() = default;
    virtual std::unique_ptr<any_kind> copy() const = 0;
    virtual std::string_view name() const = 0;
    virtual action_keys keys() = 0;
    virtual bool is_work() const = 0;
    virtual void perform(fault_runner& runner, const action& a) const = 0;
    virtual void run(work_runner& runner) const = 0;
    virtual std::uint32_t node() const = 0;
    virtual time_ms end(time_ms at) const = 0;
    virtual time_ms over_ms(time_ms at, const scenario& s) const = 0;
    virtual void set_period(time_ms begin, time_ms end) = 0;
    virtual fault_needs needs() const = 0;
    virtual std::string in_words(const scenario& s, time_ms at) const = 0;
    virtual fault_label label(const scenario& s) const = 0;
    virtual std::string problem() const = 0;
  };

  template <class What>
  struct model final : any_kind {
    static constexpr bool is_fault = requires { &What::perform; };
    static constexpr bool has_end = requires { &What::until_ms; }, has_length = requires { &What::down_ms; };

    explicit model(What given) : what(std::move(given)) {}

    std::unique_ptr<any_kind> copy() const override { return std::make_unique<model>(what); }
    std::string_view name() const override { return what.name(); }
    action_keys keys() override { return what.keys(); }
    bool is_work() const override { return !is_fault; }

    void perform([[maybe_unused]] fault_runner& runner, [[maybe_unused]] const action& a) const override {
      if constexpr (is_fault) what.perform(runner, a);
    }
    void run([[maybe_unused]] work_runner& runner) const override {
      if constexpr (!is_fault) what.run(runner);
    }
    std::uint32_t node() const override {
      if constexpr (requires { what.node; }) return what.node;
      return any_node;
    }
    time_ms end(time_ms at) const override {
      if constexpr (has_end) return std::max(at, what.until_ms);
      if constexpr (has_length) return at + what.down_ms;
      return at;
    }
    time_ms over_ms(time_ms at, const scenario& s) const override {
      if constexpr (requires { what.lingers_ms(s); }) return end(at) + what.lingers_ms(s);
      return has_end || !is_fault ? end(at) : s.duration_ms;
    }
    void set_period([[maybe_unused]] time_ms begin, [[maybe_unused]] time_ms end) override {
      if constexpr (has_end) what.until_ms = end;
      if constexpr (has_length) what.down_ms = end - begin;
    }
    fault_needs needs() const override {
      if constexpr (requires { what.needs(); }) return what.needs();
      return {};
    }
    std::string in_words([[maybe_unused]] const scenario& s, [[maybe_unused]] time_ms at) const override {
      if constexpr (requires { what.in_words(s, at); }) return what.in_words(s, at);
      return {};
    }
    fault_label label([[maybe_unused]] const scenario& s) const override {
      if constexpr (requires { what.label(s); }) return what.label(s);
      return {};
    }
    std::string problem() const override {
      if constexpr (requires { what.problem(); }) return what.problem();
      return {};
    }

    What what;
  };

  std::unique_ptr<any_kind> what_;
};

std::string describe(const action& a, const scenario& s);

} // namespace hanse::sim
