// Who signs the certificates of a cluster's links to machines outside the ring, and what they say.
// A link has a node at one end and an agent at the other; each shows a certificate of the same
// authority.
#pragma once

#include <cstdint>
#include <string>

#include "base/result.h"

namespace lockd {

enum class Role : std::uint8_t { node, agent };

// What one end of a link has, as PEM.
struct Identity {
  std::string certificate;
  std::string key;
  std::string authority;  // The certificate by which it judges the other end.
};

// What a certificate says of its owner.
struct Subject {
  Role role = Role::agent;
  std::string name;          // Of an agent as it was given; of a node its number.
  std::string serial;        // In hexadecimal digits, as openssl prints it.
  std::int64_t expires = 0;  // Seconds since 1970.
  std::int64_t begins = 0;

  // Whether less than a third of the certificate's validity is left.
  bool is_due_for_renewal(std::int64_t now) const { return expires - now < (expires - begins) / 3; }
};

// Of a certificate in DER or PEM. The error says what is wrong with it.
base::Result<Subject, std::string> subject_of(const std::string& certificate);

// Both keys are PEM.
struct KeyPair {
  std::string private_key;
  std::string public_key;
};
base::Result<KeyPair, std::string> generate_key_pair();

class Authority {
 public:
  // A new one, with a key that nobody else has.
  static base::Result<Authority, std::string> create(const std::string& cluster);

  // From the file that pem() was written to: key and certificate.
  static base::Result<Authority, std::string> read(const std::string& pem);

  const std::string& pem() const { return pem_; }

  // The public part of pem().
  std::string certificate() const;

  // Signs a new key. Valid from a day before `now`, in seconds since 1970, for so many days, but
  // never longer than the authority's own certificate.
  base::Result<Identity, std::string> issue(Role role, const std::string& name, std::int64_t now,
                                            unsigned days) const;

  // The same for a public key whose owner keeps the private one. Returns the certificate.
  base::Result<std::string, std::string> certify(Role role, const std::string& name,
                                                 const std::string& public_key, std::int64_t now,
                                                 unsigned days) const;

  // Signs a new key for a node. It is valid whenever the authority is, whatever the clock says now.
  base::Result<Identity, std::string> issue_for_node(const std::string& name) const;

  // Signs a verified certificate again, for as long as it was valid at first, and returns it in
  // PEM. The key, the name and the serial number stay, so a ban of the old one also covers the new
  // one.
  base::Result<std::string, std::string> renew(const std::string& certificate,
                                               std::int64_t now) const;

 private:
  std::string pem_;
};

}  // namespace lockd
