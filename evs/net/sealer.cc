#include "evs/net/sealer.h"

#include "base/check.h"
#include "base/mutant.h"

namespace evs::net {

Sealer::Sealer(Aead& aead, const ClusterKey& key, base::NodeId self, const Salt& salt,
               std::uint64_t first_counter, Aead* offered)
    : aead_(aead),
      offered_(offered),
      cluster_key_(key),
      next_{aead.cipher(), RecordType::ring, key.id, self, salt, first_counter},
      first_counter_(first_counter) {
  CHECK(first_counter != 0);
  derive_keys();
}

void Sealer::derive_keys() {
  next_.offered = false;
  keys_[0] = derive_key(aead_, cluster_key_, next_);
  if (offered_ == nullptr) return;
  next_.offered = true;
  keys_[1] = derive_key(*offered_, cluster_key_, next_);
}

void Sealer::use(const ClusterKey& key) {
  cluster_key_ = key;
  next_.key_id = key.id;
  derive_keys();
}

void Sealer::seal_notice_for(const ClusterId& cluster, base::Bytes plaintext,
                             base::Buffer& datagram) {
  const ClusterKey own = cluster_key_;
  use({own.master, own.id, cluster});
  seal(RecordType::notice, plaintext, datagram);
  use(own);
}

void Sealer::seal(RecordType type, base::Bytes plaintext, base::Buffer& datagram, bool offered) {
  CHECK(plaintext.size() <= kPlaintextBytesMax);
  CHECK(!offered || offered_ != nullptr);
  next_.type = type;
  next_.offered = offered;
  datagram.clear();
  datagram.reserve(kSealBytes + plaintext.size());
  encode(next_, datagram);
  datagram.resize(kSealBytes + plaintext.size());
  const std::span<std::byte> whole(datagram);
  Aead& aead = offered ? *offered_ : aead_;
  aead.seal(keys_[offered ? 1 : 0], nonce_of(next_), whole.first(kHeaderBytes), plaintext,
            whole.subspan(kHeaderBytes));
  ++sealed_;
  if (offered) ++sealed_as_offered_;

  const std::uint64_t sub_key = sub_key_of(next_.counter);
  if (!MUTANT("canary_seal")) ++next_.counter;
  if (sub_key_of(next_.counter) == sub_key) return;
  if (MUTANT("seal_nonce_reset_at_subkey")) {
    next_.counter = first_counter_;
    return;
  }
  derive_keys();
}

}  // namespace evs::net
