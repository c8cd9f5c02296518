# frozen_string_literal: true

require 'openssl'

module Hookonce
  # A request with an accepted Hookonce-Key, and the headers of its response.
  class Forward
    TOLERANCE_SECONDS = 300
    NO_SECRET = 'HOOKONCE_SECRET is not set in the application: ' \
                "set it to the application secret, or to the forward's forward_secret"

    attr_reader :key

    # Yields the request's forward, or nil if it has no key. Raises Rejected if the key is not acceptable.
    # The style is "function" or "middleware".
    def self.claim(env, library, style, secret)
      second_call(env['hookonce.call']) if env.key?('hookonce.call')
      forward = (new(env, "#{library}/#{VERSION}; #{style}", secret) if env['HTTP_HOOKONCE_KEY'])
      begin
        first = !env.key?('hookonce.call')
        yield(env['hookonce.call'] = forward).tap { |headers| first = false if headers }
      ensure
        env.delete('hookonce.call') if first && !forward&.committed? # After a failure, the route may try again.
      end
    end

    # A second call would take the first one's mark for a duplicate, and skip its own work.
    def self.second_call(first)
      message = 'a second call in one request, of Hookonce.once or apply_once, %s. Put all writes into one call'
      return Log.write(:warn, format(message, 'will fail for a forward')) unless first

      first.report('second-call')
      Log.write(:error, message = format(message, 'cannot be applied'))
      raise NotApplied, message
    end
    private_class_method :second_call

    def initialize(env, library, secret)
      @library = library
      @key = String.new(env['HTTP_HOOKONCE_KEY'], encoding: Encoding::UTF_8)
      @trial = env['HTTP_HOOKONCE_TRIAL'].to_s.b
      raise InvalidKey, 'Hookonce-Key must be 64 lowercase hex digits' unless key.b.match?(/\A[0-9a-f]{64}\z/)

      secret = [secret, ENV.fetch('HOOKONCE_SECRET', nil)].map { |text| text.to_s.b.strip }.find { |text| !text.empty? }
      secret ? verify(env, secret) : refuse_in_middleware
    end

    def trial? = @trial == 'rollback'

    def committed! = @committed = true

    def committed? = @committed

    # Adds a flag to Hookonce-Library. The string is changed in place, so that headers that the route has get it too.
    def report(flag)
      @library << "; #{flag}" unless reported?(flag) || @library.frozen?
    end

    def reported?(flag) = @library.split('; ').include?(flag)

    # The names are in lower case, as Rack 3 requires.
    def confirmation = { 'hookonce-applied' => key, 'hookonce-library' => @library }

    def trial_result = { 'hookonce-trial' => 'rolled-back', 'hookonce-library' => @library }

    private

    # A middleware runs before the route has verified the provider, so any visitor could store a mark through it.
    def refuse_in_middleware
      raise InvalidSignature, NO_SECRET if reported?('middleware')
    end

    def verify(env, secret)
      time, digest, macs = parse(env['HTTP_HOOKONCE_SIGNATURE'].to_s.b)
      expected = OpenSSL::HMAC.hexdigest('SHA256', secret, "hookonce:#{key}:#{time}:#{digest}:#{@trial}")
      reject('does not match HOOKONCE_SECRET') unless macs.any? { |mac| OpenSSL.secure_compare(mac, expected) }
      reject("is more than 5 minutes from the application's clock") unless recent?(time.to_i)
      body = raw_body(env)
      reject('is for another body') if body && OpenSSL::Digest.hexdigest('SHA256', body) != digest
      report('signed')
    end

    def parse(header)
      elements = header.split(',').map(&:strip)
      times, digests, macs = [/\At=(\d+)\z/, /\Asha256=(\h{64})\z/, /\Av1=(\h+)\z/].map do |pattern|
        elements.filter_map { |element| element[pattern, 1] }
      end
      reject('is missing or malformed') if [times, digests, macs].any?(&:empty?)
      [times.first, digests.first, macs]
    end

    def recent?(time) = (Time.now.to_i - time).abs <= TOLERANCE_SECONDS

    # Leaves the input at its position. In Rack 3 it may not be rewindable; then only Rails may have a copy.
    def raw_body(env)
      input = env['rack.input']
      return env['RAW_POST_DATA'] unless input.respond_to?(:rewind)

      position = input.respond_to?(:seek) ? input.pos : 0
      return env['RAW_POST_DATA'] if input.rewind == false

      input.read.tap { position.zero? ? input.rewind : input.seek(position) }
    end

    def reject(reason) = raise(InvalidSignature, "Hookonce-Signature #{reason}")
  end
end
