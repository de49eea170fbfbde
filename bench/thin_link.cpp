#include "bench/thin_link.hpp"

#include "bench/rates.hpp"

#include "hanse/crypto/blake3.hpp"
#include "hanse/crypto/sha256.hpp"
#include "hanse/transport/link/outbox.hpp"
#include "hanse/transport/session/tls_session.hpp"

#include <cstring>
#include <thread>

#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

namespace bench {

namespace {

constexpr std::size_t waiting_batches_max = 8;

struct batch_head {
  std::uint64_t size = 0; ///< of the messages
  signature_bytes signature{};
};

template <class T>
std::span<std::byte> memory_of(T& value) {
  return std::as_writable_bytes(std::span{&value, 1});
}

/// Returns the hash that the signature of a batch covers.
digest hash_of(byte_view data) {
  const bool by_blake3 = has_blake3() && (data.size() >= bulk_message_min || !has_sha256_instructions());
  return by_blake3 ? blake3(data) : sha256(data);
}

/// Splits a batch into its messages, and appends them to `messages`.
void split(byte_view data, std::vector<thin_link::message>& messages) {
  while (!data.empty()) {
    thin_link::head to;
    std::memcpy(&to, data.data(), sizeof to);
    messages.push_back({to, data.subspan(sizeof to, to.size)});
    data = data.subspan(sizeof to + to.size);
  }
}

} // namespace

thin_link::thin_link(const process& self, receiver take)
    : is_server_(self.is_server), key_(key_of(self.is_server ? 1 : 2)), take_(std::move(take)),
      socket_(connect_pair(self)) {
  const auto tls = value_or_fail(tls_context::make(key_));
  session_ = self.is_server ? tls.accept() : tls.dial(std::nullopt);
  bytes output;
  value_or_fail(session_->start(output));
  write(output);
  while (session_->state() != session_state::established) {
    if (unread_.empty()) receive();
    value_or_fail(session_->receive(unread_, {}, output));
    write(output);
  }
  if (self.workload == "reliable")
    journal_ = ::open((scratch_directory() / "journal").c_str(), O_WRONLY | O_CREAT, 0600);
}

void thin_link::start() {
  std::thread{[this] { write_batches(); }}.detach();
  std::thread{[this] { read_batches(); }}.detach();
}

void thin_link::send(std::uint64_t request, std::uint32_t to, byte_view body) {
  std::unique_lock guard{mutex_};
  has_room_.wait(guard, [this] { return waiting_.size() <= waiting_batches_max; });
  const bool is_first = waiting_.empty();
  if (is_first || waiting_.back().count == batch_size_max || waiting_.back().data.size() >= payload_target_max) {
    if (spare_.empty()) spare_.emplace_back();
    waiting_.push_back({std::move(spare_.back())});
    spare_.pop_back();
    waiting_.back().data.resize(sizeof(batch_head));
  }
  auto& [data, count] = waiting_.back();
  head first{request, to, static_cast<std::uint32_t>(body.size())};
  for (const auto part : {byte_view{memory_of(first)}, body}) data.insert(data.end(), part.begin(), part.end());
  ++count;
  guard.unlock();
  if (is_first) has_batch_.notify_one();
}

void thin_link::write_batches() {
  bytes output;
  std::unique_lock guard{mutex_};
  while (true) {
    has_batch_.wait(guard, [this] { return !waiting_.empty(); });
    auto data = std::move(waiting_.front().data);
    waiting_.pop_front();
    if (waiting_.size() <= waiting_batches_max / 2) has_room_.notify_all();
    guard.unlock();
    const auto content = byte_view{data}.subspan(sizeof(batch_head));
    const batch_head first{content.size(), sign_single(key_, hash_of(content))};
    std::memcpy(data.data(), &first, sizeof first);
    {
      const std::lock_guard session_guard{session_mutex_};
      value_or_fail(session_->send(data, output));
    }
    write(output);
    guard.lock();
    spare_.push_back(std::move(data));
  }
}

/// Small batches that have arrived together share one commit and one wake-up.
void thin_link::read_batches() {
  bytes buffer(3 * payload_target_max);
  for (std::vector<message> messages;; messages.clear()) {
    std::size_t size = 0;
    do {
      batch_head first;
      read(memory_of(first));
      const auto content = std::span{buffer}.subspan(size, first.size);
      read(content);
      if (!verify_single(session_->peer(), hash_of(content), first.signature)) fail("a bad signature");
      split(content, messages);
      size += first.size;
    } while (!unread_.empty() && size < bulk_message_min);
    if (journal_ >= 0 && (pwrite(journal_, buffer.data(), size, 0) < 0 || fdatasync(journal_) != 0))
      fail("cannot write the journal");
    take_(messages);
  }
}

void thin_link::lose_peer() const {
  if (is_server_) std::_Exit(0); // the client is done
  fail("the server has closed the connection");
}

void thin_link::write(bytes& ciphertext) const {
  if (::send(socket_, ciphertext.data(), ciphertext.size(), MSG_NOSIGNAL) < 0) lose_peer();
  ciphertext.clear();
}

void thin_link::receive() {
  const auto count = recv(socket_, input_.data(), input_.size(), 0);
  if (count <= 0) lose_peer();
  unread_ = byte_view{input_}.first(static_cast<std::size_t>(count));
}

/// Waits until `plaintext` is full.
void thin_link::read(std::span<std::byte> plaintext) {
  while (!plaintext.empty()) {
    bytes alerts;
    std::unique_lock guard{session_mutex_};
    const auto count = value_or_fail(session_->receive(unread_, plaintext, alerts));
    guard.unlock();
    plaintext = plaintext.subspan(count);
    if (count == 0 && unread_.empty()) receive();
  }
}

} // namespace bench
