#include "hanse/control/message_codec.hpp"

#include "hanse/protocols/wire/codec.hpp"
#include "hanse/text/json/json_document.hpp"
#include "hanse/text/text_table.hpp"

#include <cerrno>
#include <cmath>
#include <cstring>
#include <poll.h>
#include <sys/socket.h>

#define MSGPACK_NO_BOOST // nothing of Boost is used; version 4 of the header includes it otherwise
#include <msgpack/null_visitor.hpp>
#include <msgpack/pack.hpp>
#include <msgpack/sbuffer.hpp>
#include <msgpack/unpack.hpp>

namespace hanse::app {

using nlohmann::json;

namespace {

constexpr std::size_t frame_length_size = 4;
constexpr std::size_t receive_size_max = 256 << 10; ///< more than a local socket holds, so one call empties it
constexpr std::size_t files_ahead_max = 4; ///< a client that sends several with one message loses the earlier ones
constexpr std::size_t frame_cost_max = 512 << 20; ///< what the longest line can cost, too

error too_many_values() {
  return {errc::too_long,
          "the message has more values than fit into a quarter of the node's memory; send a large body as "
          "\"msgpack\", split the message, or raise limits.memory_bytes"};
}

/// A path need not be UTF-8, which `msgpack_writer::text` demands.
void pack_text(msgpack_writer& out, std::string_view text) {
  if (is_utf8(text)) return out.text(text);
  msgpack::sbuffer packed;
  msgpack::packer{packed}.pack_str(static_cast<std::uint32_t>(text.size()));
  packed.write(text.data(), text.size());
  out.raw(as_byte_view({packed.data(), packed.size()}));
}

/// Leaves capacity behind a large value. Otherwise, the next key would make the buffer grow, and copy that value.
void pack_binary(msgpack_writer& out, byte_view data) {
  if (data.size() > small_message_bytes) {
    auto buffer = std::move(out).take();
    if (buffer.size() + data.size() > buffer.capacity()) buffer.reserve(2 * buffer.size() + data.size() + 1024);
    out = msgpack_writer::appending_to(std::move(buffer));
  }
  out.blob(data);
}

void pack_value(msgpack_writer& out, const json& value) {
  switch (value.type()) {
  case json::value_t::boolean:
    return out.boolean(value.get<bool>());
  case json::value_t::number_unsigned:
    return out.unsigned_integer(value.get<std::uint64_t>());
  case json::value_t::number_integer:
    return out.integer(value.get<std::int64_t>());
  case json::value_t::number_float: // a line has null for what JSON lacks
    return std::isfinite(value.get<double>()) ? out.real(value.get<double>()) : out.nil();
  case json::value_t::string:
    return pack_text(out, value.get_ref<const std::string&>());
  case json::value_t::binary:
    return pack_binary(out, std::as_bytes(std::span{value.get_binary()}));
  case json::value_t::array:
    out.array(value.size());
    for (const auto& item : value.get_ref<const json::array_t&>()) pack_value(out, item);
    return;
  case json::value_t::object:
    out.map(value.size());
    for (const auto& [key, item] : value.get_ref<const json::object_t&>()) {
      pack_text(out, key);
      pack_value(out, item);
    }
    return;
  default:
    return out.nil();
  }
}

/// Builds the values that msgpack's parser finds. It charges the memory of each one before it allocates that.
class message_builder : public msgpack::null_visitor {
public:
  message_builder(std::size_t depth_max, std::size_t cost_max) : depth_max_(depth_max), budget_(cost_max) {}

  json root;
  error failure = {errc::bad_value, "not valid MessagePack, or it has an extension type"};

  std::size_t budget() const noexcept { return budget_; }

  bool visit_nil() { return add(nullptr); }
  bool visit_boolean(bool value) { return add(value); }
  bool visit_positive_integer(std::uint64_t value) { return add(value); }
  bool visit_negative_integer(std::int64_t value) { return add(value); }
  bool visit_float32(float value) { return add(value); }
  bool visit_float64(double value) { return add(value); }
  bool visit_ext(const char*, std::uint32_t) { return false; }

  bool visit_str(const char* data, std::uint32_t size) {
    if (!charge(block_cost + size)) return false;
    return is_at_key_ ? add_key({data, data + size}) : add(std::string{data, data + size});
  }

  bool visit_bin(const char* data, std::uint32_t size) {
    const auto* first = reinterpret_cast<const std::uint8_t*>(data);
    return charge(block_cost + size) && add(json::binary(std::vector<std::uint8_t>(first, first + size)));
  }

  bool start_array(std::uint32_t count) { return open(json::value_t::array, count * item_cost); }
  bool start_map(std::uint32_t count) { return open(json::value_t::object, count * member_cost); }
  bool start_map_key() { return is_at_key_ = true; }
  bool end_map() { return end_array(); }

  bool end_array() {
    open_.pop_back();
    return true;
  }

private:
  static constexpr std::size_t item_cost = 48; ///< a list doubles its capacity, and is copied when it is destroyed
  static constexpr std::size_t member_cost = 96, block_cost = 80;

  bool refuse(error why) {
    failure = std::move(why);
    return false;
  }

  bool charge(std::size_t cost) {
    if (cost > budget_) return refuse(too_many_values());
    budget_ -= cost;
    return true;
  }

  bool add_key(std::string key) {
    is_at_key_ = false;
    const auto [member, is_new] = open_.back()->get_ref<json::object_t&>().try_emplace(std::move(key));
    last_ = &member->second;
    return is_new || refuse({errc::bad_value, "the key \"" + printable(member->first, 200) + "\" occurs twice"});
  }

  bool add(json value) {
    if (is_at_key_ && value.is_structured()) return refuse({errc::bad_value, "a key is a list or a map; use a text"});
    if (is_at_key_) return add_key(to_line(value)); // as encoders of JSON treat a number
    if (!open_.empty() && open_.back()->is_array()) last_ = &open_.back()->get_ref<json::array_t&>().emplace_back();
    *last_ = std::move(value);
    return true;
  }

  bool open(json::value_t type, std::size_t cost) {
    if (open_.size() >= depth_max_) return refuse({errc::too_deep, "nested deeper than " + std::to_string(depth_max_)});
    if (!charge(block_cost + cost) || !add(type)) return false;
    open_.push_back(last_);
    return true;
  }

  std::size_t depth_max_, budget_;
  std::vector<json*> open_;
  json* last_ = &root; ///< the value that was added last, or the place for that of the last key
  bool is_at_key_ = false;
};

/// Some bytes and the place for an open file that travels with them.
struct bytes_with_file {
  bytes_with_file(const void* data, std::size_t size) : part{const_cast<void*>(data), size} {
    message.msg_iov = &part;
    message.msg_iovlen = 1;
    message.msg_control = control.data();
    message.msg_controllen = CMSG_LEN(sizeof(int));
  }

  iovec part;
  std::array<std::size_t, CMSG_SPACE(sizeof(int)) / sizeof(std::size_t)> control{}; ///< aligned like a cmsghdr
  msghdr message{};
};

error socket_failure() {
  if (errno == EPIPE || errno == ECONNRESET) return {errc::link_closed};
  return {errc::io_error, std::strerror(errno)};
}

} // namespace

void append_message(bytes& out, const json& message, message_encoding encoding) {
  if (encoding == message_encoding::lines) {
    const auto line = to_line(message);
    const auto text = as_byte_view(line);
    out.insert(out.end(), text.begin(), text.end());
    out.push_back(std::byte{'\n'});
    return;
  }
  const auto start = out.size();
  out.resize(start + frame_length_size);
  auto writer = msgpack_writer::appending_to(std::move(out));
  pack_value(writer, message);
  out = std::move(writer).take();
  const auto size = out.size() - start - frame_length_size;
  for (std::size_t i = 0; i < frame_length_size; ++i)
    out[start + i] = static_cast<std::byte>(size >> 8 * (frame_length_size - 1 - i));
}

bytes pack_message(const json& message) {
  msgpack_writer writer;
  pack_value(writer, message);
  return std::move(writer).take();
}

expected<json> unpack_message(byte_view packed, std::size_t depth_max, std::size_t cost_max, std::size_t* cost) {
  message_builder builder{depth_max, cost_max};
  std::size_t end = 0;
  if (!msgpack::parse(reinterpret_cast<const char*>(packed.data()), packed.size(), end, builder) ||
      end != packed.size())
    return builder.failure;
  if (cost) *cost = cost_max - builder.budget();
  return std::move(builder.root);
}

message_reader::message_reader(std::size_t depth_max, socket_memory* memory)
    : depth_max_(depth_max), cost_max_(memory ? memory->message_cost_max : SIZE_MAX),
      receive_size_(cost_max_ == SIZE_MAX ? receive_size_max : small_message_bytes),
      share_(memory ? &memory->in_transit : nullptr) {
  if (share_) held_ = memory_share::hold{*share_};
  move_to_buffer(receive_size_);
}

void message_reader::move_to_buffer(std::size_t capacity) {
  const auto kept = unread();
  auto other = std::make_unique_for_overwrite<char[]>(capacity);
  std::ranges::copy(kept, other.get());
  buffer_ = std::move(other);
  capacity_ = capacity;
  begin_ = 0;
  end_ = kept.size();
}

/// A frame gets a buffer of its own size, so that it is not moved as it grows.
expected<unit> message_reader::make_room() {
  const auto kept = unread();
  if (std::max(frame_size_, kept.size() + 1) > capacity_) {
    const auto larger = frame_size_ != 0 ? frame_size_ : 2 * capacity_;
    HANSE_CHECK(held_.add_when_possible(larger - capacity_));
    held_since_ = steady_now();
    move_to_buffer(larger);
  } else if (begin_ != 0) {
    std::memmove(buffer_.get(), kept.data(), kept.size());
    begin_ = 0;
    end_ = kept.size();
  }
  return ok();
}

expected<unit> message_reader::await_input(int socket, const stop_event* stop, steady_time deadline) const {
  if (held_.size() == 0) return await_socket(socket, POLLIN, stop, deadline);
  return held_.await_client(socket, POLLIN, stop, held_since_, deadline);
}

expected<bool> message_reader::receive(int socket) {
  HANSE_CHECK(make_room());
  // What follows a long line must fit a small buffer again.
  bytes_with_file into{buffer_.get() + end_, std::min(capacity_ - end_, std::max(frame_size_, receive_size_))};
  const auto n = ::recvmsg(socket, &into.message, MSG_CMSG_CLOEXEC | MSG_DONTWAIT); // the kernel closes further files
  if (n < 0 && (errno == EAGAIN || errno == EINTR)) return false;
  if (n < 0) return socket_failure();
  if (n == 0) return errc::link_closed;
  end_ += static_cast<std::size_t>(n);
  if (const auto* c = CMSG_FIRSTHDR(&into.message); c && c->cmsg_level == SOL_SOCKET && c->cmsg_type == SCM_RIGHTS) {
    int fd = -1;
    std::memcpy(&fd, CMSG_DATA(c), sizeof fd);
    if (files_.size() == files_ahead_max) files_.erase(files_.begin());
    // A read ends with the bytes that brought a file, so the file belongs to the message of the last byte (unix(7)).
    files_[consumed_ + end_ - 1] = unique_fd{fd};
  }
  return true;
}

expected<std::optional<received_message>> message_reader::next() {
  return encoding == message_encoding::lines ? next_line() : next_frame();
}

expected<std::optional<received_message>> message_reader::next_line() {
  // A longer line would cost too much whatever it contains, so it is not even read to its end.
  const auto size_max = std::min(control_line_max, cost_max_ / parsing_cost(" "));
  const auto end = unread().find('\n', scanned_);
  scanned_ = std::min(end, unread().size());
  if (scanned_ > size_max) return error{errc::too_long, "a line over " + std::to_string(size_max) + " bytes"};
  if (end == std::string_view::npos) return std::optional<received_message>{};
  const auto line = unread().substr(0, end);
  const auto cost = cost_max_ != SIZE_MAX ? parsing_cost(line) : 0;
  if (cost > cost_max_) return too_many_values();
  if (cost > small_message_bytes) HANSE_CHECK(held_.add_when_possible(0));
  auto parsed = parse_json_strictly(line, depth_max_);
  if (parsed) return std::optional{consume(end + 1, cost, {*std::move(parsed)})};
  auto lenient = parse_json(line, depth_max_); // finds the channel of a line that has a key twice
  return std::optional{
      consume(end + 1, cost, {lenient ? *std::move(lenient) : json(json::value_t::discarded), parsed.error()})};
}

expected<std::optional<received_message>> message_reader::next_frame() {
  if (unread().size() < frame_length_size) return std::optional<received_message>{};
  std::size_t size = 0;
  for (const char c : unread().substr(0, frame_length_size)) size = size << 8 | static_cast<std::uint8_t>(c);
  if (const auto size_max = std::min(control_frame_max, cost_max_ / 2); size > size_max) // the frame, and its values
    return error{errc::too_long, "a frame over " + std::to_string(size_max) + " bytes"};
  frame_size_ = frame_length_size + size;
  if (unread().size() < frame_size_) return std::optional<received_message>{};
  const auto packed = as_byte_view(unread().substr(frame_length_size, size));
  std::size_t cost = 0;
  // Only parsing shows what a frame costs, so the first try is for a small one, which need not wait.
  auto parsed = unpack_message(packed, depth_max_, cost_max_ != SIZE_MAX ? small_message_bytes : frame_cost_max, &cost);
  if (parsed.code() == errc::too_long && cost_max_ != SIZE_MAX) {
    HANSE_CHECK(held_.add_when_possible(0));
    parsed = unpack_message(packed, depth_max_, std::min(frame_cost_max, cost_max_ - size), &cost);
  }
  if (parsed) return std::optional{consume(frame_size_, cost, {*std::move(parsed)})};
  if (parsed.code() == errc::too_long) return parsed.error();
  return std::optional{
      consume(frame_size_, 0, {json(json::value_t::discarded), {errc::bad_value, parsed.error().detail}})};
}

received_message message_reader::consume(std::size_t size, std::size_t cost, received_message parsed) {
  begin_ += size;
  consumed_ += size;
  scanned_ = frame_size_ = 0;
  while (!files_.empty() && files_.begin()->first < consumed_)
    parsed.file = std::move(files_.extract(files_.begin()).mapped());
  if (share_ && cost > small_message_bytes) parsed.memory = memory_share::hold{*share_, cost};
  if (capacity_ > receive_size_ && unread().size() <= receive_size_) { // an idle client holds little memory
    move_to_buffer(receive_size_);
    held_.remove(held_.size());
  }
  return parsed;
}

expected<std::size_t> send_some(int socket, byte_view data, int file) {
  bytes_with_file from{data.data(), data.size()};
  if (file >= 0) {
    auto* c = CMSG_FIRSTHDR(&from.message);
    c->cmsg_level = SOL_SOCKET;
    c->cmsg_type = SCM_RIGHTS;
    c->cmsg_len = CMSG_LEN(sizeof file);
    std::memcpy(CMSG_DATA(c), &file, sizeof file);
  }
  const auto n = file >= 0 ? ::sendmsg(socket, &from.message, MSG_NOSIGNAL | MSG_DONTWAIT)
                           : ::send(socket, data.data(), data.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
  if (n >= 0) return static_cast<std::size_t>(n);
  if (errno == EAGAIN || errno == EINTR) return std::size_t{0};
  return socket_failure();
}

} // namespace hanse::app
