"""Configures and starts Pacemaker in guests."""

from guest_lab import on_all


def _pairs(owner, values):
    return "".join(f'<nvpair id="{owner}-{name}" name="{name}" value="{value}"/>' for name, value in values.items())


def primitive(name, agent, **parameters):
    kind, *provider, program = agent.split(":")
    providers = "".join(f' provider="{one}"' for one in provider)
    return (f'<primitive id="{name}" class="{kind}"{providers} type="{program}">'
            f'<instance_attributes id="{name}-parameters">{_pairs(name, parameters)}</instance_attributes></primitive>')


FENCING = primitive("power", "stonith:fence_guest", pcmk_host_list="node1 node2 node3")
SERVICE = primitive("service", "ocf:pacemaker:Dummy", state="/run/service")
GFS2 = ('<clone id="everywhere"><meta_attributes id="how">' + _pairs("how", {"interleave": "true"}) + "</meta_attributes>"
        '<group id="storage">' + primitive("dlm", "ocf:pacemaker:controld")
        + primitive("files", "ocf:heartbeat:Filesystem", device="/dev/vdb", directory="/mnt/shared", fstype="gfs2")
        + "</group></clone>")


def start_pacemaker(guests, resources, properties=None):
    on_all(guests, "install -o hacluster -g haclient -m 600 /dev/stdin /var/lib/pacemaker/cib/cib.xml; systemctl start pacemaker",
           '<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config>'
           f'<cluster_property_set id="options">{_pairs("options", properties or {})}</cluster_property_set></crm_config>'
           f'<nodes/><resources>{resources}</resources><constraints/><op_defaults><meta_attributes id="slow">'
           f'{_pairs("slow", {"timeout": "200s"})}</meta_attributes></op_defaults></configuration><status/></cib>')
    await_online(guests)


def await_online(guests):
    guests[0].await_success(f"crm_mon -1 | grep -F 'Online: [ {' '.join(guest.name for guest in guests)} ]'")


def await_mounted(guests):
    for guest in guests:
        guest.await_success("grep /mnt/shared /proc/mounts")
