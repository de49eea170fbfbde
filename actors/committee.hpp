// Committees: typed sets of engines, which an engine broadcasts to and asks for a quorum.
// docs/guide/composing.md explains committees.
#pragma once

#include "hanse/actors/signed.hpp"

namespace hanse {

namespace internal {

/// Reads the results of a member's handler.
template <class T>
struct results_as {
  static expected<T> read(byte_view body) {
    HANSE_TRY(auto results, decode_body<T>(body));
    return std::get<0>(std::move(results));
  }
};
template <class... Ts>
struct results_as<std::tuple<Ts...>> {
  static expected<std::tuple<Ts...>> read(byte_view body) { return decode_body<Ts...>(body); }
};
template <>
struct results_as<unit> {
  static expected<unit> read(byte_view) { return ok(); }
};

/// Returns a group that has the members of `group`, and whose quorum is any `count` of them. Throws
/// std::invalid_argument.
signer_group any_of(std::size_t count, const signer_group& group);

} // namespace internal

/// A request to a committee that is not sent yet. `co_await` sends it to all members, and returns the answers of the
/// first quorum, ascending by their members. Each member handles the request at most once.
/// Errors: `threshold_not_met` as soon as too few members can still answer, and `timed_out`.
template <class T = void>
class [[nodiscard("a request to a committee leaves with co_await")]] quorum_call {
public:
  using value_type = internal::value_t<T>;
  using answers = std::vector<signed_answer<value_type>>;

  quorum_call(std::shared_ptr<node_core> core, internal::group_question question)
      : core_(std::move(core)), question_(std::move(question)) {}

  /// Waits for any `count` members, in place of the committee's quorum.
  quorum_call from(std::size_t count) && {
    question_.group = internal::any_of(count, question_.group);
    return std::move(*this);
  }

  /// Waits until enough members have given the same answer.
  quorum_call equal() && {
    needs_equal_ = true;
    return std::move(*this);
  }

  /// Counts only the answers that `accepts` returns true for. It runs in the engine, like a handler.
  quorum_call accepting(std::function<bool(const signed_answer<value_type>&)> accepts) && {
    accepts_ = std::move(accepts);
    return std::move(*this);
  }

  /// Replaces the deadline of 30 seconds. An hour is the most.
  quorum_call within(caf::timespan timeout) && {
    question_.timeout = timeout;
    return std::move(*this);
  }

  /// Lets the members sign their answers, and returns the certificate of an answer that enough of them have given.
  pending<certificate<answer_to<value_type>>> certified() && {
    if (accepts_) throw std::logic_error{"a certificate has one answer, so check that answer afterwards"};
    return internal::certify_later<value_type>(core_, std::move(question_), &internal::running_engine("certified"));
  }

  friend auto operator co_await(quorum_call x) { return operator co_await(std::move(x).start()); }

private:
  pending<answers> start() && {
    const auto later = std::make_shared<typename pending<answers>::state>();
    const auto values = std::make_shared<std::map<identity, signed_answer<value_type>>>();
    const auto take = [values, accepts = std::move(accepts_)](const identity& member,
                                                              byte_view body) -> expected<unit> {
      HANSE_TRY(auto value, internal::results_as<value_type>::read(body));
      const auto& answer = values->emplace(member, signed_answer<value_type>{member, std::move(value)}).first->second;
      if (accepts && !accepts(answer)) return error{errc::constraint, "the engine has not accepted its answer"};
      return ok();
    };
    const auto end = [values, later](const expected<std::vector<identity>>& members) {
      if (!members) return static_cast<void>(later->finish(members.error()));
      answers all;
      for (const auto& member : *members) all.push_back(std::move(values->at(member)));
      static_cast<void>(later->finish(std::move(all)));
    };
    internal::ask_quorum(*core_, std::move(question_), needs_equal_, take, end);
    return pending<answers>{later};
  }

  std::shared_ptr<node_core> core_;
  internal::group_question question_;
  bool needs_equal_ = false;
  std::function<bool(const signed_answer<value_type>&)> accepts_;
};

/// What all committees have, whatever their interface is. Cheap to copy. Only its own engine may use it.
class basic_committee {
public:
  /// The members with their weights and their threshold. It signs the committee's certificates.
  const signer_group& group() const noexcept { return group_; }

  const std::vector<identity>& members() const noexcept { return group_.members(); } ///< ascending
  const std::vector<identity>& others() const noexcept;                              ///< all but this engine
  std::size_t size() const noexcept { return members().size(); }
  bool contains(const identity& engine) const noexcept { return group_.contains(engine); }

  /// A place is an index in `members`, and is the same for all engines. None: it is no member.
  std::optional<std::size_t> place_of(const identity& engine) const noexcept;
  std::optional<std::size_t> place() const noexcept; ///< of this engine
  std::optional<std::size_t> place_of_caller() const { return place_of(caller().id); }

  /// The weight that a quorum needs, and the weight f that may be missing from it. By default, each member weighs 1.
  std::uint64_t quorum() const noexcept;
  std::uint64_t faulty() const noexcept;

protected:
  basic_committee(const engine_context& context, const engine_interface& interface, signer_group group,
                  const remote_options& options);

  void use_majority();
  std::shared_ptr<internal::handle_target> target_of(const identity& member) const;
  void send_to_others(const caf::message& content) const;
  internal::group_question question_of(caf::message content) const;
  const std::shared_ptr<node_core>& core() const noexcept;

private:
  struct state;
  signer_group group_;
  std::shared_ptr<state> state_;
};

/// Engines that have one interface. An engine gets a committee from engine_context::committee, and need not be a
/// member.
template <class Interface>
class committee : public basic_committee {
public:
  /// Returns the same members with a quorum of more than half of their weight, for a protocol that only survives
  /// crashes.
  committee with_majority() const {
    auto copy = *this;
    copy.use_majority();
    return copy;
  }

  /// These return a handle to a member. They throw std::out_of_range for any other engine or place.
  remote<Interface> operator[](const identity& member) const { return remote<Interface>{target_of(member)}; }
  remote<Interface> operator[](std::size_t place) const { return (*this)[members().at(place)]; }

  /// Sends a one-way message to all members but this engine: `replicas.broadcast<&replica::propose>(block)`. It never
  /// waits or fails because of a member. If one is too far behind, a durable engine drops its oldest broadcasts.
  template <auto Method, class... Ts>
    requires internal::takes_arguments<Method, Ts...>
  void broadcast(Ts&&... xs) const {
    send_to_others(message_of<Method>(std::forward<Ts>(xs)...));
  }

  /// Prepares a request to all members, which include this engine: `co_await oracles.ask<&oracle::price>("tea")`.
  template <auto Method, class... Ts>
    requires internal::takes_arguments<Method, Ts...>
  quorum_call<typename internal::method_at<Method>::result> ask(Ts&&... xs) const {
    return {core(), question_of(message_of<Method>(std::forward<Ts>(xs)...))};
  }

private:
  friend class engine_context;
  using basic_committee::basic_committee;

  template <auto Method, class... Ts>
  static caf::message message_of(Ts&&... xs) {
    using method = internal::method_at<Method>;
    static_assert(std::is_convertible_v<actor_t<Interface>, caf::typed_actor<typename method::signature>>,
                  "the committee's interface does not have this method");
    return method::message(std::forward<Ts>(xs)...);
  }
};

template <class Interface>
committee<Interface> engine_context::committee(const remote_options& options) const {
  const auto interface = interface_of<Interface>();
  auto complete = options;
  auto group = find_committee(interface, complete);
  return {*this, interface, std::move(group), complete};
}

template <class Interface>
committee<Interface> engine_context::committee(const signer_group& group, const remote_options& options) const {
  return {*this, interface_of<Interface>(), group, options};
}

} // namespace hanse
