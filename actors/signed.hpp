// Signed values, certificates of groups, and sealed values. They are ordinary values: send them in messages, publish
// them, store them. Reading one verifies it, so a handler never gets a forged one. docs/guide/signed.md explains them.
//
// A valid signature only says that somebody has signed. Ask `is_by` whether it is the signer and the context that you
// expect. A collector does that for you.
#pragma once

#include "hanse/actors/engine/signed_bodies.hpp"
#include "hanse/actors/engine/vote_shares.hpp"
#include "hanse/actors/node.hpp"
#include "hanse/actors/pending.hpp"

#include <algorithm>
#include <optional>
#include <stdexcept>

namespace hanse {

/// Thrown by `sign` for a value that has no single encoding, or a context that is no short text. Both are mistakes in
/// the program.
struct signing_error : std::runtime_error {
  explicit signing_error(error e) : std::runtime_error(to_string(e)), why(std::move(e)) {}
  error why;
};

/// The name of T that signatures are bound to: `T::signed_as` if it has that member, else its name with its
/// namespaces. Give a type `static constexpr auto signed_as = "vote"` if its signatures must outlive its name in C++.
template <class T>
std::string signed_name() {
  if constexpr (requires { T::signed_as(); }) {
    return T::signed_as();
  } else if constexpr (requires { T::signed_as; }) {
    return std::string{T::signed_as};
  } else {
    static_assert(caf::has_type_id_v<T>, "a signature is bound to the name of the value's type: give the type "
                                         "HANSE_FIELDS or a type id, or `static constexpr auto signed_as`");
    return std::string{compat::type_name<T>()};
  }
}

template <class T>
class collector;

namespace internal {

template <class T>
expected<T> decode_signed(byte_view value) {
  const without_handles scope;
  HANSE_TRY(auto read, decode_body<T>(body_of_value(value)));
  return std::get<0>(std::move(read));
}

template <class T>
expected<bytes> encode_signed(const T& value) {
  const without_handles scope;
  return value_of_body(encode_body(value));
}

/// What a signed_value and a certificate have in common. `Self` is one of them.
template <class Self, class T>
class verified {
public:
  /// Reads and verifies the bytes of `wire()`. Errors: those of evidence::decode, `bad_type` (signed as another type,
  /// or by a group where an individual is expected), and those of decode_body.
  static expected<Self> decode(byte_view wire) {
    HANSE_TRY(auto proof, evidence::decode(wire, signed_name<T>()));
    return from(std::move(proof));
  }

  /// Gives evidence its type. Errors: as above.
  static expected<Self> from(evidence proof) {
    if (!proof || proof.said().type != signed_name<T>())
      return error{errc::bad_type, "it was not signed as " + signed_name<T>()};
    if (std::is_same_v<Self, signed_value<T>> && proof.signer().kind() != identity_kind::individual)
      return error{errc::bad_type, "it is the certificate of a group, not the signed value of an individual"};
    HANSE_TRY(auto value, decode_signed<T>(proof.said().value));
    return make<Self>(std::move(proof), std::make_shared<const T>(std::move(value)));
  }

  /// False only for a default-constructed one, which has no signer, and cannot be sent or stored.
  explicit operator bool() const noexcept { return value_ != nullptr; }

  const T& value() const {
    static const T none{};
    return value_ ? *value_ : none;
  }
  const T& operator*() const { return value(); }
  const T* operator->() const { return &value(); }

  const identity& signer() const noexcept { return proof_.signer(); }
  const std::string& context() const noexcept { return proof_.said().context; }

  /// Whether this identity or group has signed the value, in this context.
  bool is_by(const signer_group& expected_signer, std::string_view expected_context) const noexcept {
    return value_ && signer() == expected_signer.id() && context() == expected_context;
  }

  /// Identifies the value with its type and context, whoever has signed it. A protocol can use it as the id of a block.
  const digest& hash() const noexcept { return proof_.hash(); }

  /// The bytes for a file, `hanse verify` or Python. They include fields that this version of T does not know.
  const bytes& wire() const noexcept { return proof_.wire(); }
  const evidence& untyped() const noexcept { return proof_; }

  friend bool operator==(const Self& a, const Self& b) noexcept { return a.untyped() == b.untyped(); }

  template <class Inspector>
  friend bool inspect(Inspector& f, Self& x) {
    if constexpr (std::is_same_v<Inspector, caf::serializer>)
      if (!writer_of(f) && dynamic_cast<content_viewer*>(&f)) return f.apply(x.value());
    return inspect_record(f, x.wire(), [&x](byte_view wire) { return assign(x, decode(wire)); });
  }

private:
  template <class, class>
  friend class verified;
  friend class collector<T>;
  friend class certificate<T>;

  template <class Other>
  static Other make(evidence proof, std::shared_ptr<const T> value) {
    Other made;
    made.proof_ = std::move(proof);
    made.value_ = std::move(value);
    return made;
  }

  evidence proof_;
  std::shared_ptr<const T> value_;
};

} // namespace internal

/// A value that one identity has signed. Immutable, and cheap to copy.
template <class T>
class signed_value : public internal::verified<signed_value<T>, T> {
public:
  static std::string signed_as() { return "signed<" + signed_name<T>() + '>'; }
};

/// A value that enough members of a group have signed. `signer()` is the group. Immutable, and cheap to copy.
template <class T>
class certificate : public internal::verified<certificate<T>, T> {
public:
  static std::string signed_as() { return "certificate<" + signed_name<T>() + '>'; }

  const signer_group& group() const noexcept { return this->untyped().group(); }

  /// The members that have signed, ascending.
  std::vector<identity> signers() const { return this->untyped().signers(); }

  /// Returns what each of them has signed. Those of two certificates show which members have signed both.
  std::vector<signed_value<T>> votes() const {
    std::vector<signed_value<T>> all;
    for (auto& part : this->untyped().split())
      all.push_back(this->template make<signed_value<T>>(std::move(part), this->value_));
    return all;
  }
};

/// Signs a value. `context` says what the signature is for: the protocol, and perhaps a chain and an epoch. An engine
/// calls `sign` of its engine_context. Throws signing_error.
template <class T>
signed_value<T> sign(const key_pair& key, const T& value, std::string_view context) {
  const auto attempt = [&]() -> expected<signed_value<T>> {
    HANSE_TRY(auto encoded, internal::encode_signed(value));
    HANSE_TRY(const auto read_back, internal::decode_signed<T>(encoded));
    HANSE_TRY(const auto again, internal::encode_signed(read_back));
    if (again != encoded) // a hash table never keeps the order in which it was filled
      return error{errc::not_canonical, "equal values of this type can have different bytes; use std::map and std::set "
                                        "in place of unordered containers"};
    HANSE_TRY(auto proof, evidence::sign(key, {signed_name<T>(), std::string{context}, std::move(encoded)}));
    return signed_value<T>::from(std::move(proof));
  };
  auto made = attempt();
  if (!made) throw signing_error{{made.code(), "cannot sign a " + signed_name<T>() + ": " + made.error().detail}};
  return *std::move(made);
}

/// Two different values that one identity has signed in one context. Reading one checks that. The protocol decides
/// whether it was wrong to sign both, for example because they are votes of the same round.
template <class T>
struct conflict {
  signed_value<T> first, second;

  const identity& signer() const noexcept { return first.signer(); }
  static std::string signed_as() { return "conflict<" + signed_name<T>() + '>'; }

  template <class Inspector>
  friend bool inspect(Inspector& f, conflict& x) {
    return f.object(x).fields(f.field("first", x.first), f.field("second", x.second)) &&
           x.second.is_by(x.first.signer(), x.first.context()) && x.first.hash() != x.second.hash();
  }
};

/// Collects the votes of a group for one decision, such as one round. It keeps at most two votes of each member. A
/// durable engine can store it.
///
/// It has as much room as a message, or as a stored value when it is stored. Each member has an equal share of that
/// room, and may use more until the collector is full. The member then loses the votes that exceed its share.
template <class T>
class collector {
public:
  collector() = default;
  collector(signer_group group, std::string context) : group_(std::move(group)), context_(std::move(context)) {}

  /// Adds a vote, and returns the certificate if this vote completes it. That happens once for a value. Ignores a
  /// repeated vote, and one that `accepts` refuses. A member's second value counts too, and is kept as a conflict.
  std::optional<hanse::certificate<T>> add(const signed_value<T>& vote) {
    const bool was_certified = is_reached_for(vote.hash());
    if (!insert(vote)) return std::nullopt;
    auto completed = was_certified ? std::nullopt : certificate_for(vote);
    if (size_bytes() > internal::collector_size_max) keep_to_shares(votes_, internal::collector_size_max);
    return completed;
  }

  /// Whether a member has signed the vote, in the collector's context.
  bool accepts(const signed_value<T>& vote) const noexcept {
    return vote.context() == context_ && group_.contains(vote.signer());
  }

  /// Returns the certificate with all votes so far, if a value has enough. If several have, returns one of them.
  std::optional<hanse::certificate<T>> certificate() const {
    if (!has_quorum()) return std::nullopt;
    for (const auto& vote : votes_)
      if (auto found = certificate_for(vote)) return found;
    return std::nullopt;
  }

  /// Whether enough members have voted, even if for different values.
  bool has_quorum() const {
    std::vector<identity> voters;
    voters.reserve(votes_.size());
    for (const auto& vote : votes_) voters.push_back(vote.signer());
    return group_.is_reached_by(voters);
  }

  /// The votes that it has kept, ascending by signer.
  const std::vector<signed_value<T>>& votes() const noexcept { return votes_; }

  /// Returns a proof for each member that has voted for two values.
  std::vector<conflict<T>> conflicts() const {
    std::vector<conflict<T>> proofs;
    for (std::size_t i = 1; i < votes_.size(); ++i)
      if (votes_[i - 1].signer() == votes_[i].signer()) proofs.push_back({votes_[i - 1], votes_[i]});
    return proofs;
  }

  template <class Inspector>
  friend bool inspect(Inspector& f, collector& x) {
    auto votes = x.votes_;
    if (auto* scarce = Inspector::is_loading ? nullptr : internal::scarce_room::current())
      scarce->left_out.merge(x.keep_to_shares(votes, scarce->room));
    if (!f.object(x).fields(f.field("group", x.group_), f.field("context", x.context_), f.field("votes", votes)))
      return false;
    if constexpr (Inspector::is_loading) {
      x.votes_.clear();
      for (const auto& vote : votes) x.insert(vote);
    }
    return true;
  }

private:
  /// Returns false if it ignores the vote.
  bool insert(const signed_value<T>& vote) {
    if (!accepts(vote)) return false;
    const auto by_signer = [](const auto& a, const auto& b) { return a.signer() < b.signer(); };
    const auto [first, last] = std::equal_range(votes_.begin(), votes_.end(), vote, by_signer);
    if (last - first > 1 || (first != last && first->hash() == vote.hash())) return false;
    votes_.insert(last, vote);
    return true;
  }

  std::size_t size_bytes() const noexcept {
    std::size_t size = 0;
    for (const auto& vote : votes_) size += vote.wire().size();
    return size;
  }

  /// Erases the votes that exceed their members' shares of `room` bytes, and returns these members.
  std::set<identity> keep_to_shares(std::vector<signed_value<T>>& votes, std::size_t room) const {
    std::vector<evidence> untyped;
    untyped.reserve(votes.size());
    for (const auto& vote : votes) untyped.push_back(vote.untyped());
    std::set<identity> members;
    for (const auto place : internal::votes_beyond_shares(group_, untyped, room)) {
      members.insert(votes[place].signer());
      votes.erase(votes.begin() + static_cast<std::ptrdiff_t>(place));
    }
    return members;
  }

  bool is_reached_for(const digest& hash) const {
    std::vector<identity> voters;
    for (const auto& vote : votes_)
      if (vote.hash() == hash) voters.push_back(vote.signer());
    return group_.is_reached_by(voters);
  }

  std::optional<hanse::certificate<T>> certificate_for(const signed_value<T>& like) const {
    if (!is_reached_for(like.hash())) return std::nullopt;
    std::vector<evidence> parts;
    for (const auto& vote : votes_)
      if (vote.hash() == like.hash()) parts.push_back(vote.untyped());
    return signed_value<T>::template make<hanse::certificate<T>>(*evidence::combine(group_, parts), like.value_);
  }

  signer_group group_;
  std::string context_;
  std::vector<signed_value<T>> votes_;
};

/// A value that only one identity can read. It does not say who sealed it; seal a signed_value for that.
template <class T>
class sealed {
public:
  sealed() = default;
  explicit sealed(sealed_record record) : record_(std::move(record)) {}

  const identity& recipient() const noexcept { return record_.recipient; }
  const sealed_record& untyped() const noexcept { return record_; }
  static std::string signed_as() { return "sealed<" + signed_name<T>() + '>'; }

  friend bool operator==(const sealed&, const sealed&) = default;

  template <class Inspector>
  friend bool inspect(Inspector& f, sealed& x) {
    return internal::inspect_record(f, x.recipient() ? encode(x.record_) : bytes{}, [&x](byte_view wire) {
      return internal::assign(x.record_, decode_sealed_record(wire));
    });
  }

private:
  sealed_record record_;
};

/// Seals a value for an individual. It opens only as the same type, and in the same context.
/// Errors: those of encode_body and seal_statement.
template <class T>
expected<sealed<T>> seal(const T& value, const identity& recipient, std::string_view context, random_source& random) {
  HANSE_TRY(auto encoded, internal::encode_signed(value));
  HANSE_TRY(auto record,
            seal_statement(recipient, {signed_name<T>(), std::string{context}, std::move(encoded)}, random));
  return sealed<T>{std::move(record)};
}

/// Errors: those of open_statement and decode_body.
template <class T>
expected<T> open(const key_pair& recipient, const sealed<T>& box, std::string_view context) {
  HANSE_TRY(const auto encoded, open_statement(recipient, box.untyped(), signed_name<T>(), context));
  return internal::decode_signed<T>(encoded);
}

/// What the members of a group sign for `certify`. The context of the signature is the protocol of their interface.
template <class Result>
struct answer_to {
  static constexpr std::string_view signed_as = internal::answer_type;

  caf::byte_buffer question; ///< the body of the request
  Result result{};

  /// Whether the question was this message.
  template <class Interface, class... Ts>
  bool answers(const Ts&... xs) const {
    return is_question(internal::question_of(caf::make_message(xs...), handlers_of<Interface>()));
  }
  template <auto Method, class... Ts>
    requires internal::takes_arguments<Method, Ts...>
  bool answers(Ts&&... xs) const {
    return is_question(internal::question_of(internal::method_at<Method>::message(std::forward<Ts>(xs)...),
                                             handlers_of<internal::owner_of<Method>>()));
  }
  bool is_question(const expected<bytes>& body) const {
    return body && equal(*body, std::as_bytes(std::span{question}));
  }

  template <class Inspector>
  friend bool inspect(Inspector& f, answer_to& x) {
    return f.object(x).fields(f.field("question", x.question), f.field("result", x.result));
  }
};

template <class T>
signed_value<T> engine_context::sign(const T& value, std::string_view context) const {
  const auto own = key();
  if (!own) throw signing_error{own.error()};
  return hanse::sign(*own, value, context);
}

template <class T>
expected<sealed<T>> engine_context::seal(const T& value, const identity& recipient, std::string_view context) const {
  return hanse::seal(value, recipient, context, random());
}

template <class T>
expected<T> engine_context::open(const sealed<T>& box, std::string_view context) const {
  HANSE_TRY(const auto own, key());
  return hanse::open(own, box, context);
}

namespace internal {
template <class Result>
pending<certificate<answer_to<Result>>> certify_later(const std::shared_ptr<node_core>& core,
                                                      const group_question& question, caf::local_actor* self) {
  using result = certificate<answer_to<Result>>;
  const auto later = std::make_shared<typename pending<result>::state>();
  certify_in(*core, question, caf::actor_cast<caf::strong_actor_ptr>(self), [later](const expected<evidence>& proof) {
    return later->finish(proof ? result::from(*proof) : proof.error());
  });
  return pending<result>{later};
}
} // namespace internal

template <class Result, class Interface, class... Ts>
pending<certificate<answer_to<Result>>> engine_context::certify(caf::local_actor* self, const signer_group& group,
                                                                const Ts&... xs) const {
  return internal::certify_later<Result>(core_, {self_, group, interface_of<Interface>(), caf::make_message(xs...)},
                                         self);
}

template <auto Method, class... Ts>
  requires internal::takes_arguments<Method, Ts...>
pending<certificate<answer_to<typename internal::method_at<Method>::result>>>
engine_context::certify(const signer_group& group, Ts&&... xs) const {
  using method = internal::method_at<Method>;
  return internal::certify_later<typename method::result>(
      core_, {self_, group, interface_of<internal::owner_of<Method>>(), method::message(std::forward<Ts>(xs)...)},
      &internal::running_engine("certify"));
}

template <class Result, class Interface, class... Ts>
expected<certificate<answer_to<Result>>> node::certify(const signer_group& group, const Ts&... xs) {
  HANSE_TRY(auto proof, internal::certify(*core_, {id(), group, interface_of<Interface>(), caf::make_message(xs...)}));
  return certificate<answer_to<Result>>::from(std::move(proof));
}

template <auto Method, class... Ts>
  requires internal::takes_arguments<Method, Ts...>
expected<certificate<answer_to<typename internal::method_at<Method>::result>>> node::certify(const signer_group& group,
                                                                                             Ts&&... xs) {
  using method = internal::method_at<Method>;
  HANSE_TRY(auto proof, internal::certify(*core_, {id(), group, interface_of<internal::owner_of<Method>>(),
                                                   method::message(std::forward<Ts>(xs)...)}));
  return certificate<answer_to<typename method::result>>::from(std::move(proof));
}

} // namespace hanse
