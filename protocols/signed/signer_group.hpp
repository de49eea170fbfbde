// Who can sign for an identity: a group with all groups that are nested in it, or an individual alone.
#pragma once

#include "hanse/crypto/signatures/composite.hpp"
#include "hanse/protocols/wire/codec.hpp"

#include <memory>
#include <vector>

namespace hanse {

/// Individual members over all levels of a group that certifies values. A larger limit lets one certificate cost its
/// reader more time. A group that takes messages has at most composite_leaves_max members.
inline constexpr std::size_t signers_max = 1024;

/// An identity with the descriptors that define it. Immutable, and cheap to copy.
class signer_group {
public:
  /// An individual, who signs alone. The default is no identity, which has no members.
  signer_group(const identity& individual = {}); // NOLINT: implicit, because an individual is a group of one

  /// Makes a group in which `threshold` of the members must sign. Errors: `bad_value`, `too_long`.
  static expected<signer_group> of(std::uint32_t threshold, const std::vector<identity>& members);

  /// Makes the quorum of a Byzantine fault-tolerant protocol: all but f members must sign, where f is less than a third
  /// of them. Errors: `bad_value`, `too_long`.
  static expected<signer_group> quorum_of(const std::vector<identity>& members);

  /// Makes a group whose signers' weights must add up to `threshold`. `nested` has the members that are groups.
  /// Errors: `bad_value`, `not_found` (a group is missing in `nested`), `too_deep`, `too_long`.
  static expected<signer_group> weighted(std::uint32_t threshold, std::vector<composite_member> members,
                                         const std::vector<signer_group>& nested = {});

  /// Looks up `id` and the groups in it. Errors: `not_found`, `too_deep`, `too_long`.
  static expected<signer_group> from(const identity& id, const composite_table& table);

  const identity& id() const noexcept { return state_->id; }

  /// The individuals at any depth, ascending.
  const std::vector<identity>& members() const noexcept { return state_->members; }
  bool contains(const identity& individual) const noexcept;

  /// Whether these individuals, in ascending order, can sign for the group.
  bool is_reached_by(std::span<const identity> signers) const noexcept;

  /// The descriptors of this group and of those in it, as node_options::groups takes them.
  const composite_table& descriptors() const noexcept { return state_->descriptors; }

  /// Writes or reads [identity, [descriptor, …]]. `read` reports errors to the reader.
  void write(msgpack_writer& out) const;
  static signer_group read(msgpack_reader& in);

  friend bool operator==(const signer_group& a, const signer_group& b) noexcept { return a.id() == b.id(); }

private:
  struct state {
    identity id;
    std::vector<identity> members;
    composite_table descriptors;
  };

  std::shared_ptr<const state> state_;
};

} // namespace hanse
