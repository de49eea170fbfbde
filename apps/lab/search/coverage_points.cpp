#include "hanse/lab/search/coverage_points.hpp"

#include "hanse/crypto/random.hpp"
#include "hanse/lab/plan/fault_type.hpp"

#include <algorithm>
#include <charconv>
#include <set>
#include <unordered_map>

namespace hanse::sim {
namespace {

// With more, a search tells more states apart, and comes back to each of them less often.
constexpr std::size_t numbers_compared = 2, words_compared = 8;
constexpr std::uint64_t rivals_compared = 3;

/// Mixes numbers as FNV-1a mixes bytes. The result is the same on every platform.
std::uint64_t feature_hash(std::initializer_list<std::uint64_t> parts) {
  std::uint64_t hash = 0xcbf29ce484222325;
  for (const auto part : parts) {
    hash = (hash ^ part) * 0x100000001b3;
    hash ^= hash >> 29;
  }
  return hash;
}

std::uint64_t feature_hash(std::string_view text) {
  std::uint64_t hash = 0;
  for (const char c : text) hash = feature_hash({hash, static_cast<unsigned char>(c)});
  return hash;
}

bool is_decimal_digit(char c) {
  return c >= '0' && c <= '9';
}

/// Removes the next run of letters and digits from `text`, and returns it. It is empty at the end.
std::string_view take_token(std::string_view& text) {
  const auto is_part = [](char c) {
    return is_decimal_digit(c) || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
  };
  const auto begin = std::ranges::find_if(text, is_part), end = std::find_if_not(begin, text.end(), is_part);
  const std::string_view token{begin, end};
  text = {end, text.end()};
  return token;
}

class coverage_finder {
public:
  coverage_finder(const scenario& s, std::uint64_t seed, std::int64_t origin_us)
      : scenario_(s), calm_ms_(calm_from(s)), random_(seed), origin_us_(origin_us) {
    for (const auto& name : node_names(s)) numbers_.emplace(name, static_cast<std::uint32_t>(numbers_.size()));
    for (std::size_t group = 0; group < s.groups.size(); ++group)
      nodes_.resize(nodes_.size() + s.groups[group].count, {.group = group});
  }

  void add(const trace_moment& m) {
    if (m.is_own && !scenario_.domain) return; // with a domain, Hanse's own protocols are under test
    const std::string_view what = m.what;
    if (what == "sent") sent_[m.key] = &m;
    if (what == "sent" || what == "event" || what == "local") add_step(m, m);
    if (what == "received")
      if (const auto sent = sent_.find(m.key); sent != sent_.end()) add_step(m, *sent->second);
    if (what == "fault") faults_.push_back(&m);
    if (what == "recovery") end_fault(m);
  }

  std::vector<coverage_point> coverage() const {
    std::vector<coverage_point> all;
    all.reserve(found_.size());
    for (const auto& [feature, kept] : found_) all.push_back(kept);
    return all;
  }

private:
  /// The greatest value of one field that a node has seen, and the incarnation in which it last saw that value.
  struct peak {
    std::uint64_t value = 0;
    std::uint32_t incarnation = 0;
  };
  struct node_memory {
    std::uint64_t group = 0, last_step = 0;
    std::uint32_t incarnation = 0;
    std::map<std::uint64_t, peak> peaks = {}; ///< by field
  };

  std::uint32_t number_of(std::string_view name) const {
    const auto found = numbers_.find(name.substr(0, name.find('\''))); // a twin is called NAME'
    return found == numbers_.end() ? any_node : found->second;
  }

  /// `content` has the name and the values of the step.
  void add_step(const trace_moment& m, const trace_moment& content) {
    const auto at = static_cast<time_ms>(std::max<std::int64_t>(0, m.at_us - origin_us_)) / 1000;
    const auto number = number_of(m.node);
    if (at >= calm_ms_ || number == any_node) return;
    auto& node = nodes_[number];
    const auto name = feature_hash({feature_hash(m.what), feature_hash(content.protocol), feature_hash(content.label)});
    const auto step = feature_hash({name, node.group});
    const auto before = std::exchange(node.last_step, step), shape = shape_of_values(content.text, name, node);
    const auto rivals = m.what == "received" ? 0 : count_rivals(content.text, name);
    if (at == 0) return;
    const auto note = [&](std::string_view aspect, std::uint64_t detail) {
      const auto feature = feature_hash({step, feature_hash(aspect), detail});
      auto& kept = found_[feature];
      if (random_.below(++kept.count) == 0)
        kept = {feature, step, at, number, number_of(m.peer), m.what == "sent" ? m.label : "", kept.count};
    };
    note("values", shape);
    if (rivals > 1) note("rivals", feature_hash({shape, rivals}));
    if (m.what != "received") note("after", before); // arrivals come in any order, even without faults
    if (!faults_.empty())
      note("under", feature_hash({feature_hash(faults_.back()->key), faults_.back()->node == m.node}));
  }

  void end_fault(const trace_moment& end) {
    std::erase_if(faults_, [&](const auto* fault) { return fault->key == end.key && fault->node == end.node; });
    if (const auto number = number_of(end.node); number != any_node && end.key != "pause") {
      ++nodes_[number].incarnation;
      nodes_[number].last_step = 0;
    }
  }

  /// Returns how many versions of a step the nodes have taken at one position, which is the step's first number. So
  /// replicas that disagree about a height or a slot are remarkable, and its hundredth easy decision is not.
  std::uint64_t count_rivals(std::string_view text, std::uint64_t step) {
    auto rest = text, token = take_token(rest);
    while (!token.empty() && !std::ranges::all_of(token, is_decimal_digit)) token = take_token(rest);
    if (token.empty()) return 0;
    auto& versions = versions_[feature_hash({step, feature_hash(token)})];
    if (versions.size() < rivals_compared) versions.insert(std::hash<std::string_view>{}(text));
    return versions.size();
  }

  /// Words count as they are. A number, such as a term or a round, counts by how it compares to those that this node
  /// and all nodes have seen in its place. So a stale message, or a term that a node enters again after a restart, is
  /// new. A later number is also compared among the steps that share the earlier ones, as rounds are within a height.
  /// Names with digits, such as keys and hashes, do not count.
  std::uint64_t shape_of_values(std::string_view text, std::uint64_t step, node_memory& node) {
    std::uint64_t shape = 0, numbers = 0, words_seen = 0, position = step;
    for (auto token = take_token(text); !token.empty(); token = take_token(text)) {
      std::uint64_t value = 0;
      if (std::ranges::none_of(token, is_decimal_digit)) {
        if (++words_seen <= words_compared) shape = feature_hash({shape, feature_hash(token)});
      } else if (std::ranges::all_of(token, is_decimal_digit) && ++numbers <= numbers_compared) {
        std::from_chars(token.data(), token.data() + token.size(), value);
        const auto field = feature_hash({step, numbers});
        auto& own = node.peaks[field];
        auto& greatest = peaks_[field];
        const bool is_from_earlier_incarnation = value <= own.value && own.incarnation != node.incarnation;
        shape =
            feature_hash({shape, value < own.value, value == own.value, value < greatest, is_from_earlier_incarnation});
        if (value >= own.value) own = {value, node.incarnation};
        greatest = std::max(greatest, value);
        const auto first = first_values_.try_emplace(position, value).first->second;
        if (numbers > 1) shape = feature_hash({shape, value<first, value> first, value > first + 1});
        position = feature_hash({position, value});
      }
      if (words_seen >= words_compared && numbers >= numbers_compared) break;
    }
    return shape;
  }

  const scenario& scenario_;
  const time_ms calm_ms_;
  seeded_random random_;
  const std::int64_t origin_us_;
  std::map<std::string, std::uint32_t, std::less<>> numbers_; ///< of the nodes
  std::vector<node_memory> nodes_;
  std::unordered_map<std::uint64_t, std::uint64_t> peaks_;              ///< by field, over all nodes
  std::unordered_map<std::uint64_t, std::uint64_t> first_values_;       ///< by the step and its earlier numbers
  std::unordered_map<std::uint64_t, std::set<std::uint64_t>> versions_; ///< by the step and its first number
  std::unordered_map<std::string_view, const trace_moment*> sent_;      ///< by key
  std::vector<const trace_moment*> faults_;                             ///< those that last
  std::map<std::uint64_t, coverage_point> found_;                       ///< by feature
};

} // namespace

std::vector<coverage_point> coverage_points_of(const std::deque<trace_moment>& moments, std::int64_t origin_us,
                                               const scenario& s, std::uint64_t seed) {
  coverage_finder finder{s, seed, origin_us};
  for (const auto& moment : moments) finder.add(moment);
  return finder.coverage();
}

} // namespace hanse::sim
