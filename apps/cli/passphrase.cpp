// OpenSSL asks on the terminal, without echo. HANSE_PASSPHRASE is for scripts and tests; a file is safer.
#include "hanse/cli/passphrase.hpp"

#include "hanse/crypto/text.hpp"
#include "hanse/domains/config/private_text.hpp"
#include "hanse/domains/config/text_decoder.hpp"
#include "hanse/text/quoting.hpp"
#include "hanse/text/text_file.hpp"
#include "hanse/text/text_table.hpp"

#include <CLI/CLI.hpp>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <iostream>
#include <openssl/ui.h>
#include <sys/stat.h>

namespace hanse::app {
namespace {

namespace fs = std::filesystem;

expected<secret_bytes> ask_terminal(const passphrase_options& options) {
  if (!unique_fd{::open("/dev/tty", O_RDWR | O_CLOEXEC | O_NOCTTY)})
    return error{
        errc::wrong_passphrase,
        "a passphrase is needed, and there is no terminal to ask for it (set HANSE_PASSPHRASE or give a file)"};
  secret_bytes first(passphrase_size_max + 1), second(passphrase_size_max + 1);
  const auto text_of = [](secret_bytes& line) { return reinterpret_cast<char*>(line.data()); };
  const std::unique_ptr<UI, decltype(&UI_free)> ui{UI_new(), UI_free};
  UI_add_input_string(ui.get(), options.prompt.c_str(), 0, text_of(first), 0, passphrase_size_max);
  if (options.confirm)
    UI_add_verify_string(ui.get(), options.prompt.c_str(), 0, text_of(second), 0, passphrase_size_max, text_of(first));
  const auto result = UI_process(ui.get());
  if (result == -2) return error{errc::cancelled, "interrupted"};
  if (result != 0) return error{errc::bad_value, "the two passphrases differ, or they are too long"};
  first.resize(std::strlen(text_of(first)));
  return first;
}

/// A passphrase, and the bytes that it was decoded from. Releases up to 0.2 locked keys with those bytes.
struct given_passphrase {
  secret_bytes text;
  secret_bytes literal;
  std::size_t line = 1;          ///< of the text in its file
  expected<unit> decoded = ok(); ///< after an error, only `literal` is of use
};

/// Returns the first line of a file that is not blank. Reads no further, because the file may be a pipe.
expected<given_passphrase> read_passphrase_file(const fs::path& file) {
  HANSE_TRY(const auto fd, open_file(file));
  struct stat info{};
  if (::fstat(fd.get(), &info) != 0) return io_failure(file, errno);
  if (S_ISREG(info.st_mode) && (info.st_mode & 077) != 0)
    return error{errc::bad_permissions,
                 file.string() + ": others can read it (run: chmod 600 " + shell_word(file.string()) + ")"};
  given_passphrase given;
  bool has_text = false, has_literal = false;
  text_decoder decoder{file.string(), [&](std::string_view part) {
                         for (const char c : part) {
                           if (has_text) return;
                           if (c == '\n' && trim_spaces(as_text(given.text)).empty()) ++given.line;
                           if (c != '\n')
                             given.text.push_back(static_cast<std::byte>(c));
                           else if (trim_spaces(as_text(given.text)).empty())
                             given.text.clear();
                           else
                             has_text = true;
                         }
                       }};
  for (auto left = 4 * passphrase_size_max; left > 0 && !(has_text && has_literal); --left) {
    char c = 0;
    const auto n = ::read(fd.get(), &c, 1);
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return io_failure(file, errno);
    if (!has_text) given.decoded = n == 0 ? decoder.finish() : decoder.add({&c, 1});
    has_text = has_text || !given.decoded;
    if (n == 0) break;
    has_literal = has_literal || c == '\n';
    if (!has_literal) given.literal.push_back(static_cast<std::byte>(c));
  }
  return given;
}

/// `HANSE_PASSPHRASE=$(cat FILE)` keeps the byte order mark and the carriage return of a file from Windows.
given_passphrase from_variable(std::string_view value) {
  auto text = without_byte_order_mark(value);
  text = text.substr(0, text.find_last_not_of("\r\n") + 1);
  return {to_secret(text), to_secret(value)};
}

expected<given_passphrase> find_passphrase(const passphrase_options& options) {
  if (!options.file.empty()) return read_passphrase_file(options.file);
  if (const auto* variable = std::getenv("HANSE_PASSPHRASE")) return from_variable(variable);
  HANSE_TRY(const auto typed, ask_terminal(options));
  return given_passphrase{typed, typed};
}

expected<secret_bytes> checked_passphrase(const secret_bytes& passphrase) {
  if (passphrase.empty()) return error{errc::bad_value, "the passphrase is empty"};
  if (passphrase.size() > passphrase_size_max)
    return error{errc::bad_value, "a passphrase has at most " + std::to_string(passphrase_size_max) + " bytes"};
  return passphrase;
}

} // namespace

expected<secret_bytes> get_passphrase(const passphrase_options& options) {
  HANSE_TRY(const auto given, find_passphrase(options));
  HANSE_CHECK(given.decoded);
  if (!options.file.empty() && trim_spaces(as_text(given.text)) != as_text(given.text))
    std::cerr << "hanse: " << printable(options.file.string()) << ':' << given.line
              << ": the spaces at the ends of this line are part of the passphrase, so type them, too\n";
  return checked_passphrase(given.text);
}

expected<key_pair> load_key(const fs::path& file, const passphrase_options& options,
                            std::optional<secret_bytes>* used) {
  given_passphrase given;
  const auto use = [used](const secret_bytes& passphrase) {
    if (used) *used = passphrase;
    return checked_passphrase(passphrase);
  };
  auto key = load_edited_key_file(file, [&]() -> expected<secret_bytes> {
    HANSE_TRY(given, find_passphrase(options));
    HANSE_CHECK(given.decoded);
    return use(given.text);
  });
  for (const auto& other : {given.literal, to_secret(trim_spaces(as_text(given.text)))})
    if (!key && other != given.text)
      if (auto opened = load_edited_key_file(file, [&] { return use(other); })) return opened;
  if (key) return key;
  const auto& [code, detail] = key.error();
  if (detail.find((options.file.empty() ? file : options.file).string()) != detail.npos) return key;
  return error{code, file.string() + (detail.empty() ? "" : ": " + detail) +
                         (code == errc::not_found
                              ? "; make one with `hanse id new --out FILE`, or a node with `hanse node init`"
                              : "")};
}

void new_key_options::add_to(CLI::App& command) {
  auto* none = command.add_flag("--no-passphrase", no_passphrase, "Do not encrypt the key");
  command.add_option("--passphrase-file", passphrase_file, passphrase_file_help)->excludes(none);
}

expected<identity> make_key_file(const fs::path& file, const new_key_options& options, const std::string& prompt) {
  system_random random;
  const auto key = key_pair::generate(random);
  HANSE_TRY(const auto passphrase,
            options.no_passphrase ? secret_bytes{} : get_passphrase({options.passphrase_file, true, prompt}));
  const auto encrypts = options.no_passphrase ? std::nullopt : std::optional<byte_view>{passphrase};
  HANSE_CHECK(write_key_file(file, key, encrypts, random));
  return key.identity();
}

} // namespace hanse::app
