# Sets up the hosts in the group ringlock_nodes as a cluster, and those in ringlock_agents as its agents. The packages must
# already be installed. Set ansible_host for each host to the address at which the other hosts can reach it.
- name: Set up Ringlock
  hosts: ringlock_nodes:ringlock_agents
  gather_facts: false
  any_errors_fatal: true
  vars:
    nodes: "{{ groups.ringlock_nodes }}"
    is_node: "{{ inventory_hostname in nodes }}"
    members: >-
      {{ nodes | map('extract', hostvars) | selectattr('config.stat.exists') | map(attribute='inventory_hostname') | list }}
  tasks:
    - name: Look for a configuration
      ansible.builtin.stat:
        path: "/etc/lockd/{{ 'lockd' if is_node else 'agent' }}.toml"
        get_checksum: false
      register: config

    - name: Set up the first node of a new cluster
      when: not members
      run_once: true
      delegate_to: "{{ nodes[0] }}"
      ansible.builtin.command:
        argv: "{{ ['lockctl', '--json', 'setup', '--invite'] + nodes | map('extract', hostvars, 'ansible_host') | list }}"
      register: founding
      no_log: true

    - name: Set up the other nodes of a new cluster
      when: not members and inventory_hostname in nodes[1:]
      ansible.builtin.command:
        cmd: lockctl join -
        stdin: "{{ (founding.stdout | from_json).tokens[(nodes.index(inventory_hostname) + 1) | string] }}"
      no_log: true

    - name: Add the remaining nodes and agents
      when: not config.stat.exists and (members | length > 0 or not is_node)
      no_log: true
      block:
        - name: Create a token
          delegate_to: "{{ (members or nodes)[0] }}"
          ansible.builtin.command:
            argv: "{{ ['lockctl', '--json', 'invite'] + ([] if is_node else ['--agent', inventory_hostname]) }}"
          register: invitation

        - name: Join
          ansible.builtin.command:
            cmd: lockctl --json join -
            stdin: "{{ (invitation.stdout | from_json).token }}"
          register: joined
          changed_when: joined.rc == 0 and (joined.stdout | from_json).changed

    - name: Wait until locks are granted
      ansible.builtin.command: lockctl ready --wait 1m
      changed_when: false
