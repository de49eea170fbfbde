// The simulated nodes of one domain, what its users and its owner can do, and the model that they keep meanwhile.
#pragma once

#include <hanse/actors/domain_news.hpp>
#include <hanse/actors/node_parts.hpp>
#include <hanse/hanse.hpp>
#include <hanse/test/world.hpp>

#include <deque>
#include <map>

namespace generated_domains {

using hanse::time_ms;
using values = std::map<std::string, std::string>;

inline constexpr time_ms day_ms = 86'400'000;
inline constexpr std::size_t quota_bytes = std::size_t{1} << 20;

enum class standing : std::uint8_t { member, away, departed, expelled };

struct person {
  std::string name;
  hanse::identity id;
  hanse::member_level level = hanse::level_default;
  standing is = standing::member;
};
using people = std::vector<person*>;

struct file {
  hanse::eris_capability capability;
  hanse::bytes content;
  const person* owner = nullptr;
};

class club {
public:
  club(hanse::test::world& world, std::size_t members, bool asks_for_old_form, bool are_laptops);

  template <class T>
  T done(hanse::expected<T> result, const std::string& promise) {
    if (!result) w.note(to_string(result.error()));
    w.expect(result.has_value(), promise);
    return *std::move(result);
  }

  hanse::node_parts at(const person& p) { return done(w[p.name].parts(), "a node runs"); }
  const hanse::identity& domain() const { return config.domain; }
  people members(); ///< without one that is away
  bool may_write(const person& p) const { return config.permissions.allows(hanse::domain_action::record, p.level); }

  // --- nodes ---

  person& start_stranger();
  person& add_member();
  void join(const person& p);
  void restart(const person& p);
  void expel(person& p); ///< by the introducer
  void replace(person& p, person& next);

  // --- the owner ---

  const hanse::key_pair& owner() { return w.key("owner " + std::to_string(owners_)); }
  void publish(const person& where); ///< the next version of `config`
  void checkpoint(const person& maker);
  void upgrade();
  void make_private(); ///< gives the domain and its members a pre-shared key
  void change_owner(const std::function<void()>& meanwhile);

  // --- users ---

  /// Returns the error of a refused write.
  hanse::error write(const person& p, const hanse::value_change& change, values& model);
  file put(const person& p, std::size_t size, std::uint32_t replicas);
  bool has_block(const person& p, const hanse::digest& name);
  bool lacks_archive(const person& p); ///< the newest one that some member has

  hanse::bytes write_news(const person& p, const hanse::bytes& answered, const std::vector<file>& content);
  hanse::expected<hanse::news_read> read_news(const person& p, const hanse::bytes& news);

  // --- checks ---

  values values_at(const person& p);
  void await(const std::string& promise, const std::function<bool()>& holds);
  void await_values(const people& group, const values& model, const std::string& promise);
  void await_agreement(); ///< on members, levels and values
  std::size_t stored_bytes(const person& p);

  hanse::test::world& w;
  hanse::domain_config config;
  bool has_old_form; ///< by the owner's wish
  bool has_rotated_key = false;
  person* introducer = nullptr;
  values model;
  std::vector<file> files;
  std::vector<hanse::digest> archives; ///< the root blocks of the present domain's archives, the newest last
  std::deque<person> everybody;

private:
  void take_rotated_key(); ///< which newcomers need after an expulsion

  bool knows_members(const person& p);

  bool are_laptops_; ///< their addresses are always out of date, so they have to hear each other
  std::size_t owners_ = 0;
  std::string ticket_, psk_;
};

} // namespace generated_domains
