// See trace.hpp. The hash covers numbers only, so that texts can change without changing it.
#include "hanse/lab/checks/trace.hpp"

#include "hanse/lab/plan/plan.hpp"

#include <array>
#include <iomanip>
#include <ostream>

namespace hanse::sim {

namespace {

constexpr std::size_t block_size = 64 * 1024;

constexpr std::array<std::string_view, 28> kind_names{
    "start",   "crash",   "pause",     "fault",  "dial",   "link_up",    "link_down", "send", "receive",   "deliver",
    "handled", "confirm", "fail",      "drop",   "commit", "disk_error", "advert",    "heal", "converged", "violation",
    "role",    "written", "published", "joined", "event",  "gap",        "proof",     "note"};

/// Appends the numbers in little-endian order.
template <class... T>
void put(bytes& out, T... values) {
  std::array<std::byte, (sizeof(T) + ...)> all{};
  std::size_t at = 0;
  const auto put_one = [&](auto value) {
    for (std::size_t i = 0; i < sizeof value; ++i) all[at++] = static_cast<std::byte>(value >> (8 * i) & 0xff);
  };
  (put_one(values), ...);
  out.insert(out.end(), all.begin(), all.end());
}

void write_seconds(std::ostream& out, time_ms at) {
  out << at / 1000 << '.' << std::setw(3) << std::setfill('0') << at % 1000 << std::setfill(' ');
}

bool about_a_node(trace_kind k) {
  return k == trace_kind::dial || k == trace_kind::link_up || k == trace_kind::link_down;
}

bool about_a_message(trace_kind k) {
  return k >= trace_kind::send && k <= trace_kind::fail;
}

std::string name_of(std::uint64_t index, const std::vector<std::string>& names) {
  return index < names.size() ? names[index] : std::string{"-"};
}

std::string message_name(std::uint64_t number) {
  if (number == 0) return "control";
  std::string out{"#"};
  return out.append(std::to_string(number));
}

/// Describes the two numbers of a record: "#17 from core1", "12 writes", "core2".
std::string detail(const trace_record& r, const std::vector<std::string>& names) {
  std::string out;
  if (about_a_node(r.what)) out = name_of(r.x, names);
  if (about_a_message(r.what)) {
    out = message_name(r.x);
    if (r.what == trace_kind::handled || r.what == trace_kind::fail) {
      if (r.y != 0) out += std::string{" "} + std::string{to_string(static_cast<errc>(r.y))};
    } else if (r.what != trace_kind::confirm) {
      out += (r.what == trace_kind::send ? " to " : " from ") + name_of(r.y, names);
    }
  }
  if (r.what == trace_kind::drop) out = message_name(r.x) + " " + std::string{to_string(static_cast<errc>(r.y))};
  if (r.what == trace_kind::commit || r.what == trace_kind::disk_error) out = std::to_string(r.x) + " writes";
  if (r.what == trace_kind::advert) out = name_of(r.y, names) + " version " + std::to_string(r.x);
  if (r.what == trace_kind::published || r.what == trace_kind::event) {
    out += '*';
    out += std::to_string(r.x);
    if (r.what == trace_kind::event) out += " from " + name_of(r.y, names);
  }
  if (r.what == trace_kind::gap) out = std::to_string(r.x) + " events of " + name_of(r.y, names);
  if (r.what == trace_kind::proof) out = name_of(r.x, names);
  if (!r.text.empty()) out += (out.empty() ? "" : ": ") + r.text;
  return out;
}

std::string quoted(std::string_view text) {
  std::string out = "\"";
  for (const char c : text) {
    if (c == '"' || c == '\\') out += '\\';
    out += static_cast<unsigned char>(c) < 0x20 ? ' ' : c;
  }
  return out + '"';
}

} // namespace

std::string_view to_string(trace_kind k) noexcept {
  return kind_names[static_cast<std::size_t>(k)];
}

void trace_log::add(trace_record record) {
  if (records_.size() < trace_records_max)
    records_.push_back(std::move(record));
  else
    ++left_out_;
}

void trace_log::write_text(std::ostream& out, const std::vector<std::string>& names) const {
  for (const auto& r : records_) {
    write_seconds(out, r.at);
    out << ' ' << (r.node == any_node ? "all" : name_of(r.node, names)) << ' ' << to_string(r.what);
    if (const auto more = detail(r, names); !more.empty()) out << ' ' << more;
    out << '\n';
  }
  if (left_out_ > 0) out << left_out_ << " more records were left out\n";
}

// Each message is an arrow ("s" to "f" in the format's flow events) from the sender to the delivery.
void trace_log::write_chrome(std::ostream& out, const std::vector<std::string>& names) const {
  out << "{\"displayTimeUnit\":\"ms\",\"traceEvents\":[";
  const char* separator = "\n";
  for (std::size_t i = 0; i < names.size(); ++i) {
    out << separator << R"({"ph":"M","name":"process_name","pid":)" << i << R"(,"tid":0,"args":{"name":)"
        << quoted(names[i]) << "}}";
    separator = ",\n";
  }
  for (const auto& r : records_) {
    const auto node = r.node == any_node ? names.size() : r.node;
    const auto us = r.at * 1000;
    out << separator << R"({"ph":"X","dur":200,"pid":)" << node << R"(,"tid":0,"ts":)" << us
        << ",\"name\":" << quoted(to_string(r.what)) << ",\"args\":{\"what\":" << quoted(detail(r, names)) << "}}";
    separator = ",\n";
    const bool begins = r.what == trace_kind::send, ends = r.what == trace_kind::deliver;
    if (r.x == 0 || !(begins || ends)) continue;
    out << separator << "{\"ph\":\"" << (begins ? 's' : 'f') << R"(","bp":"e","cat":"message","name":"message","id":)"
        << r.x << ",\"pid\":" << node << R"(,"tid":0,"ts":)" << us << '}';
  }
  out << "\n],\"otherData\":{\"left_out\":" << left_out_ << "}}\n";
}

// The hash is equal for equal runs, but it leaves out the messages and events of the user's engines. To compare those,
// compare the files of `--record`.
void trace_hash::add(const trace_record& r) {
  ++records_;
  if (r.what == trace_kind::fault) return; // two forms of one schedule have the same hash
  put(block_, r.at, static_cast<std::uint8_t>(r.what), r.node, r.x, r.y);
  if (block_.size() >= block_size) chain();
}

void trace_hash::chain() {
  state_ = blake2b_256({state_.view(), block_});
  block_.clear();
}

digest trace_hash::finish() {
  if (!block_.empty()) chain();
  return state_;
}

} // namespace hanse::sim
