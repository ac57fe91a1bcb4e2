// A replicated store that shares its group and its state with store.py. KEY=VALUE writes, and KEY
// reads. Without arguments, the program keeps a copy.
#include <liblock/group.hpp>

#include <iostream>
#include <map>
#include <optional>
#include <sstream>
#include <string>
#include <vector>

namespace {

using Data = std::map<std::string, std::string>;

void apply_lines(std::istream& lines, Data& data) {
  for (std::string line; std::getline(lines, line);) {
    const std::size_t equals = line.find('=');
    if (equals != std::string::npos) data[line.substr(0, equals)] = line.substr(equals + 1);
  }
}

class Store {
 public:
  Store() : member_("store", options()) {
    while (!has_view_) receive();  // The state arrives before the first view.
  }

  const Data& data() const { return data_; }
  void receive() { member_.wait_and_dispatch(); }
  void leave() { member_.leave(); }

  // Applies lines of the form KEY=VALUE atomically. Returns whether the write is confirmed.
  bool write(const std::string& lines) {
    confirmed_.reset();
    member_.send(lines, ringlock::guarantee::safe);
    while (!confirmed_.has_value()) receive();
    return *confirmed_;
  }

 private:
  ringlock::group_options options() {
    return {.name = "c++",
            .rejoin = true,
            .save = [this](std::ostream& out) { save(out); },
            .load = [this](std::istream& in) { load(in); },
            .view = [this](const ringlock::group_view&) { has_view_ = true; },
            .message = [this](const ringlock::group_message& message) { apply(message); },
            .unknown_outcome = [this](auto) { confirmed_ = false; }};
  }

  void save(std::ostream& out) const {
    for (const auto& [key, value] : data_) out << key << '=' << value << '\n';
  }

  void load(std::istream& in) {
    Data loaded;
    apply_lines(in, loaded);  // This throws if the donor fails.
    data_.swap(loaded);
  }

  void apply(const ringlock::group_message& message) {
    if (message.direct) return;
    std::istringstream lines{std::string(message.data)};
    apply_lines(lines, data_);
    if (message.number != 0) confirmed_ = message.confirmed;
  }

  Data data_;
  bool has_view_ = false;
  std::optional<bool> confirmed_;  // Only one write is outstanding at a time.
  ringlock::group_member member_;
};

}  // namespace

int main(int argc, char** argv) try {
  Store store;
  for (const std::string& word : std::vector<std::string>(argv + 1, argv + argc)) {
    if (word.find('=') != std::string::npos)
      std::cout << (store.write(word) ? "confirmed" : "not confirmed") << '\n';
    else
      std::cout << (store.data().contains(word) ? store.data().at(word) : "(not set)") << '\n';
  }
  if (argc == 1) {
    std::cout << "keeping a copy of " << store.data().size() << " keys\n" << std::flush;
    for (;;) store.receive();
  }
  store.leave();
} catch (const ringlock::group_error& error) {
  std::cerr << "store: " << error.what() << '\n';
  return 1;
}
